"""A schedule as a short YAML file, and the simpler schedules that a failed one can shrink to. Pure."""

import re

import yaml
from fixtures.protected_campaign import schedules
from fixtures.protected_campaign.schedules import SICK_FAULTS, Case, Order, Schedule, Twist

_MOST_CASES = 4
_TYPES = {bool: (bool, "true or false"), int: (int, "a whole number"), float: (int | float, "a number")}
_CHOICES = {
    "nodes": (2, 3, 4),
    "fault": (*schedules.FAULTS, *SICK_FAULTS, "none"),
    "returns": (*schedules.RETURNS, ""),
    "deletion": schedules.DELETIONS,
    "driver_errors": schedules.DRIVER_ERRORS,
    "second_fault": schedules.SECOND_FAULTS,
    "closed_ports": schedules.CLOSED_PORTS,
    "kind": schedules.KINDS,
}


def format_scenario(schedule):
    return yaml.safe_dump(_encode(schedule), sort_keys=False)


def _encode(value):
    if isinstance(value, Order | Twist):
        return str(value)
    if isinstance(value, Schedule | Case):
        return {name: _encode(each) for name, each in _list_settings(value)}
    return list(map(_encode, value)) if isinstance(value, tuple) else value


def _list_settings(value):
    return [(name, each) for name, each in value._asdict().items() if each != value._field_defaults.get(name, ...)]


def parse_scenario(text):
    """Raises ValueError."""
    try:
        fields = _parse_fields(yaml.safe_load(text), Schedule, schedules.CLUSTER_ACTIONS)
        cases = tuple(Case(**_parse_fields(each, Case, schedules.CASE_ACTIONS)) for each in fields["cases"])
        schedule = Schedule(**fields | {"cases": cases, "twists": tuple(map(_parse_twist, fields.get("twists", ())))})
        if not 1 <= len(cases) <= _MOST_CASES:
            raise ValueError(f"it needs 1 to {_MOST_CASES} cases")
        if schedule.fault.startswith("hung") and not all(case.is_watched for case in cases):
            raise ValueError(f"only a case with `is_watched: true` has the probes that reveal a {schedule.fault}")
    except (yaml.YAMLError, ValueError) as error:
        raise ValueError(f"it is not a scenario: {error}") from error
    return schedule


def _parse_fields(fields, kind, actions):
    """kind: Schedule or Case. actions: those that its order may name."""
    required = [name for name in kind._fields if name not in kind._field_defaults]
    if not isinstance(fields, dict) or not fields.keys() >= set(required):
        raise ValueError(f"a {kind.__name__.lower()} needs the fields {', '.join(required)}")
    for name, value in fields.items():
        _require_choice("a field", name, kind._fields)
        if name in _CHOICES:
            _require_choice(name, value, _CHOICES[name])
        elif name != "order":
            types, what = _TYPES.get(kind.__annotations__[name], (list, "a list"))
            if not isinstance(value, types):
                raise ValueError(f"{name} must be {what}, not {value!r}")
    if "order" not in fields:
        return fields
    action, at = _match(r"(.+) at ([+-]?[\d.]+) s", fields["order"], "restart at -5 s")
    _require_choice("the action", action, actions)
    return fields | {"order": Order(action, float(at))}


def _parse_twist(text):
    event, delay, phase = _match(r"(.+) ([\d.]+) s after the (\w+)", text, "kill the leader 0.5 s after the detach")
    _require_choice("the phase", phase, schedules.PHASES)
    if found := re.fullmatch(r"(.+) (?:for (\d+(?:\.\d+)?)|by ([+-]?\d+(?:\.\d+)?)) s", event):
        kind, choices = ("length", schedules.TIMED_TWISTS) if found[2] else ("step", schedules.CLOCK_TWISTS)
        _require_choice(f"a twist with a {kind}", found[1], choices)
        return Twist(found[1], phase, float(delay), float(found[2] or found[3]))
    if event in (*schedules.TIMED_TWISTS, *schedules.CLOCK_TWISTS):
        raise ValueError(f"{event!r} must be followed by '{'by' if event in schedules.CLOCK_TWISTS else 'for'} N s'")
    _require_choice("a twist", event, (*schedules.TWISTS, *schedules.SIMULATED_TWISTS, *schedules.GUARD_TWISTS))
    return Twist(event, phase, float(delay))


def _match(pattern, text, example):
    if not (found := re.fullmatch(pattern, str(text))):
        raise ValueError(f"{text!r} does not have the form {example!r}")
    return found.groups()


def _require_choice(name, value, choices):
    if value not in choices:
        raise ValueError(f"{name} must be one of {', '.join(map(repr, dict.fromkeys(choices)))}, not {value!r}")


def list_simpler(schedule):
    """Yield the schedule with one thing left out, the larger things first."""
    cases, twists, is_sick = schedule.cases, schedule.twists, schedule.fault in SICK_FAULTS
    needed = ("returns", "twists", *(("is_watched",) if is_sick else ()))
    if len(cases) > 1:
        yield from (schedule._replace(cases=(*cases[:at], *cases[at + 1 :])) for at in range(len(cases)))
    yield from (schedule._replace(twists=(*twists[:at], *twists[at + 1 :])) for at in range(len(twists)))
    if schedule.fault != "none":
        yield schedule.drop_fault()
    yield from _reset_each(schedule, needed)
    for at, case in enumerate(cases):
        yield from (
            schedule._replace(cases=(*cases[:at], each, *cases[at + 1 :])) for each in _reset_each(case, needed)
        )
    if schedule.nodes > 2 and not is_sick:
        yield schedule._replace(nodes=schedule.nodes - 1)


def _reset_each(value, needed):
    for name, _ in _list_settings(value):
        if name in value._field_defaults and name not in needed:
            yield value._replace(**{name: value._field_defaults[name]})
