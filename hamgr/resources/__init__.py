"""Resources with Pacemaker's semantics: the scheduler, the planner, and the engine that runs their agents."""
