"""The former import path of the standard dataclass helpers."""

from dataclasses import dataclass, field, replace

__all__ = ["dataclass", "field", "replace"]
