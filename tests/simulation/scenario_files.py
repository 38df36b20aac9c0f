"""A schedule as a short YAML file, and the simpler schedules that a failed one can shrink to. Pure."""

import re

import yaml
from fixtures.protected_campaign.schedules import (
    FAULTS,
    KINDS,
    PHASES,
    RETURNS,
    SICK_FAULTS,
    Case,
    Order,
    Schedule,
    Twist,
)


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
        fields = _parse_order(yaml.safe_load(text))
        cases = tuple(Case(**_parse_order(each)) for each in fields.pop("cases"))
        twists = (re.fullmatch(r"(.+) (\S+) s after the (\w+)", each) for each in fields.pop("twists", ()))
        schedule = Schedule(**fields, cases=cases, twists=tuple(Twist(e[1], e[3], float(e[2])) for e in twists))
    except (yaml.YAMLError, TypeError, KeyError, AttributeError) as error:
        raise ValueError(f"it is not a scenario ({error!r})") from error
    for word, choices in (
        (schedule.fault, (*FAULTS, *SICK_FAULTS, "none")),
        (schedule.returns, (*RETURNS, "")),
        *((each.kind, KINDS) for each in cases),
        *((each.phase, PHASES) for each in schedule.twists),
    ):
        if word not in choices:
            raise ValueError(f"it is not a scenario ({word!r} is not one of {choices})")
    return schedule


def _parse_order(fields):
    if "order" not in fields:
        return fields
    action, _, at = fields["order"].rpartition(" at ")
    return fields | {"order": Order(action, float(at.removesuffix(" s")))}


def list_simpler(schedule):
    """Yield the schedule with one thing left out, the larger things first."""
    cases, twists, is_sick = schedule.cases, schedule.twists, schedule.fault in SICK_FAULTS
    needed = ("returns", "twists", *(("is_watched",) if is_sick else ()))
    if len(cases) > 1:
        yield from (schedule._replace(cases=(*cases[:at], *cases[at + 1 :])) for at in range(len(cases)))
    yield from (schedule._replace(twists=(*twists[:at], *twists[at + 1 :])) for at in range(len(twists)))
    if schedule.fault != "none":
        yield schedule._replace(fault="none", returns="", deletion="", driver_errors="", second_fault="")
    yield from _reset_each(schedule, needed)
    for at, case in enumerate(cases):
        yield from (
            schedule._replace(cases=(*cases[:at], each, *cases[at + 1 :])) for each in _reset_each(case, needed)
        )
    if schedule.nodes > 2 and not is_sick:
        yield schedule._replace(nodes=2)


def _reset_each(value, needed):
    for name, _ in _list_settings(value):
        if name in value._field_defaults and name not in needed:
            yield value._replace(**{name: value._field_defaults[name]})
