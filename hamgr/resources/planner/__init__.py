"""Decides what a live cluster does next. `hamgr.resources.planner.stages.plan` is the entry point. Pure."""
