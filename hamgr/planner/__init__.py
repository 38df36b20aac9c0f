"""Decides what a live cluster does next. `hamgr.planner.stages.plan` is the entry point. Pure."""
