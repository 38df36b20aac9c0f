"""The parts of the `mariadb-replicated` agent, one module for each job."""
