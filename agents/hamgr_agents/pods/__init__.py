"""The parts of the `pod` agent, one module for each job."""
