"""A pod template in text, as a resource's parameter `template` has it. Pure."""

from __future__ import annotations

import json
from typing import Any

import yaml


def load_template(text: str) -> Any:
    """What the text says, whether or not that is a template. Raises ValueError.

    Of the cluster file it comes as JSON, for which YAML's parser takes many times as long.
    """
    try:
        return json.loads(text)
    except (ValueError, RecursionError):
        try:
            return yaml.safe_load(text)  # raises ValueError itself for what looks like a date, and is none
        except (yaml.YAMLError, RecursionError) as error:
            raise ValueError(str(error)) from error
