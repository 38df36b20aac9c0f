"""Adds the edges that the scheduler cannot know of."""
