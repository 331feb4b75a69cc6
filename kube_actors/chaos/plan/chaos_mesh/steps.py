"""Parses the ``spec`` of a Chaos Mesh experiment, Schedule or Workflow into a tree of steps."""

import math
import re
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Final

from kube_actors.api.schedules import BadSchedule, parse_schedule, zone_of
from kube_actors.chaos.plan.chaos_mesh.experiments import KINDS, experiment_faults
from kube_actors.chaos.plan.chaos_mesh.fields import Fields
from kube_actors.chaos.plan.chaos_mesh.timeline import Experiment, Group, Recurrence, Step
from kube_actors.serialization import shown

_START_S: Final = datetime(2024, 1, 1, tzinfo=UTC).timestamp()
"""The time at which a run begins, for cron expressions: a Monday, at midnight."""
_DEPTH_MAX: Final = 50
_LEFT_OUT: Final = {
    "StressChaos": "faults that cause CPU or memory load are not supported",
    "StatusCheck": "a StatusCheck step would send no request here, unlike --probe",
    "Task": "a Task step cannot run its container here",
}


def read_step(kind: str, spec: Fields, namespace: str) -> Step:
    """Parse the ``spec`` of a Chaos Mesh experiment, Schedule or Workflow into a tree of steps."""
    if kind == "Workflow":
        return _Workflow(spec, namespace).read()
    if kind == "Schedule":
        return _schedule(spec, namespace, (*KINDS, "Workflow"))
    experiment = _experiment(kind, spec, namespace)
    if "scheduler" in spec:  # Chaos Mesh 1 has this field instead of Schedules.
        return Recurrence(experiment, _cron(spec.child("scheduler"), "cron"), False, math.inf)
    return experiment


def _experiment(kind: str, spec: Fields, namespace: str) -> Experiment:
    faults = experiment_faults(kind, spec, namespace)
    duration_s = spec.seconds("duration", math.inf)
    if not faults[0].spec.lasting:
        return Experiment(faults, 0.0)
    if not duration_s:
        raise spec.error("duration", "the value must be above 0")
    return Experiment(faults, duration_s)


def _field_of(kind: str) -> str:
    """Return the name of the field in which a Schedule or Workflow embeds a Chaos Mesh kind.

    For example, the kind ``DNSChaos`` is embedded as ``dnsChaos``.
    """
    return re.sub(r"^[A-Z]+(?=Chaos)|^.", lambda found: found[0].lower(), kind)


def _schedule(spec: Fields, namespace: str, kinds: tuple[str, ...]) -> Recurrence:
    kind = spec.choice("type", kinds)
    spec.skip("historyLimit")
    return Recurrence(
        read_step(kind, spec.child(_field_of(kind)), namespace),
        _cron(spec, "schedule"),
        spec.choice("concurrencyPolicy", ("Forbid", "Allow"), "Forbid") == "Allow",
        max(spec.take("startingDeadlineSeconds", int, 0), 0) or math.inf,
    )


def _cron(spec: Fields, name: str) -> Callable[[float], float]:
    """Read a cron expression, which may begin with a time zone and a field for seconds."""
    words = spec.take(name, str).split()
    has_zone = bool(words) and words[0].startswith(("TZ=", "CRON_TZ="))
    try:
        zone = zone_of(words.pop(0).partition("=")[2] if has_zone else "")
        # Seconds have the syntax and the range of minutes.
        seconds = parse_schedule(f"{words.pop(0)} * * * *") if len(words) == 6 else None
        schedule = parse_schedule(" ".join(words))
    except BadSchedule as error:
        raise spec.error(name, str(error)) from None
    offsets_s: list[int] = sorted(getattr(seconds, "minutes", (0,)))

    def due_s(after_s: float) -> float:
        return (schedule.next_after(_START_S + after_s, zone) or math.inf) - _START_S

    def next_s(after_s: float) -> float:
        minute_s = after_s - after_s % 60
        later_s = [offset_s for offset_s in offsets_s if minute_s + offset_s > after_s]
        if later_s and due_s(minute_s - 1) == minute_s:
            return minute_s + later_s[0]
        return due_s(after_s) + offsets_s[0]

    if next_s(0) == math.inf:
        raise spec.error(name, "this cron schedule matches no date, so it would never run")
    return next_s


class _Workflow:
    def __init__(self, spec: Fields, namespace: str) -> None:
        self._spec, self._namespace = spec, namespace
        self._templates: dict[str, Fields] = {}
        self._steps: dict[str, Step] = {}
        self._depths: dict[str, int] = {}
        for template in spec.children("templates"):
            if self._templates.setdefault(template.take("name", str), template) is not template:
                raise template.error(
                    "name", "another template of the workflow has this name; rename one of them"
                )

    def read(self) -> Step:
        entry = self._step(self._spec.take("entry", str), self._spec, "entry", ())
        for name in self._templates:
            self._step(name, self._spec, "templates", ())
        return entry

    def _step(self, name: str, user: Fields, field: str, parents: tuple[str, ...]) -> Step:
        if name not in self._templates:
            names = shown(list(self._templates))
            raise user.error(field, f"there is no template {shown(name)}, only {names}")
        if name in parents:
            raise user.error(
                field,
                (
                    f"{shown(name)} is a template that contains itself; to repeat steps, "
                    "use a Schedule"
                ),
            )
        if len(parents) + self._depths.get(name, 0) > _DEPTH_MAX:
            raise user.error(field, f"templates are nested more than {_DEPTH_MAX} deep")
        if name not in self._steps:
            self._steps[name] = self._template(self._templates[name], (*parents, name))
        return self._steps[name]

    def _template(self, template: Fields, path: tuple[str, ...]) -> Step:
        kinds = ("Serial", "Parallel", "Suspend", "Schedule", *KINDS, *_LEFT_OUT)
        kind = template.choice("templateType", kinds)
        deadline_s = template.seconds("deadline", None if kind == "Suspend" else math.inf)
        pause = Experiment((), deadline_s if deadline_s < math.inf else 0.0)
        if template.take("conditionalBranches", list, []):
            problem = "faults are planned before the run, so they cannot depend on a task's output"
            remedy = "name one branch as the workflow's `entry`"
            raise template.error("conditionalBranches", f"{problem}; {remedy}")
        if template.take("abortWithStatusCheck", bool, False):
            template.reject("abortWithStatusCheck", "no status check aborts a workflow here")
        if kind in ("Serial", "Parallel"):
            names = template.strings("children")
            steps = tuple(self._step(name, template, "children", path) for name in names)
            self._depths[path[-1]] = 1 + max((self._depths.get(n, 0) for n in names), default=0)
            return Group(steps, kind == "Serial", deadline_s)
        if kind == "Suspend":
            return pause
        if kind in _LEFT_OUT:
            remedy = "remove this step, or make it a Suspend"
            raise template.error("templateType", f"{_LEFT_OUT[kind]}; {remedy}")
        spec = template.child(_field_of(kind))
        step: Step
        if kind == "Schedule":
            step = _schedule(spec, self._namespace, tuple(KINDS))
        else:
            step = _experiment(kind, spec, self._namespace)
        # Even an instantaneous fault blocks a serial workflow until its deadline.
        return Group((step, pause), False, deadline_s)
