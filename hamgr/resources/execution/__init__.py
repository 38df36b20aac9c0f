"""Carrying out what a transition allows, and putting its results on record."""
