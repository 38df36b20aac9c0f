"""One module for each class of agents."""
