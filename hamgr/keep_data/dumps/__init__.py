"""Warn of a dump that has failed or is overdue."""
