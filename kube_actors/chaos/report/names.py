"""Replaces label selectors in the descriptions of faults by the names of their workloads. Pure.

Only what a person reads is changed. Schedules, replay commands and the findings in JSON keep the
selectors.
"""

from typing import Final

from attrs import evolve

from kube_actors.campaign import Finding
from kube_actors.chaos.report.result import Result

_FAULTS_MAX: Final = 3


def with_names(text: str, result: Result) -> str:
    """Replace the selector of each of a run's workloads by ``pods in KIND/NAMESPACE/NAME``."""
    if "*" not in text:
        return text
    for name, workload in result.application.workloads.items():
        if workload.kind != "Pod":
            text = text.replace(workload.selector, f"pods in {name}")
    return text


def run_title(result: Result) -> str:
    """Return a run's title: its seed or, for a single-fault run, its fault."""
    return result.restart_title or with_names(result.name, result)


def named_faults(result: Result) -> list[tuple[float, float, str]]:
    """Return the begin, end and description of each fault that a run injected."""
    return [(begin_s, end_s, with_names(text, result)) for begin_s, end_s, text in result.injected]


def faults_of(result: Result) -> str:
    """Return a short description of a run's faults, to identify the run.

    A single-fault run is described by its fault, and a run with random faults by its first faults
    and its seed.
    """
    faults = [with_names(str(entry.fault), result) for entry in result.schedule.entries]
    if result.group or not faults:
        return run_title(result)
    if len(faults) > _FAULTS_MAX:
        faults[_FAULTS_MAX:] = [f"{len(faults) - _FAULTS_MAX} more"]
    return f"{' + '.join(faults)} ({result.name})"


def finding_with_names(finding: Finding, result: Result) -> Finding:
    """Replace the label selectors in a finding by workload names, except in its replay command."""
    return evolve(
        finding,
        scenario=result.restart_title or with_names(finding.scenario, result),
        text=with_names(finding.text, result),
        faults=tuple(with_names(text, result) for text in finding.faults),
        details=tuple(with_names(text, result) for text in finding.details),
    )


def short_object(name: str, result: Result) -> str:
    """Shorten an object name such as ``service/shop/web`` for the report.

    The kind ``service`` is dropped, and so is the namespace if the application has only one.
    """
    kind, *path = name.split("/", 2)
    if len(path) != 2:
        return name
    namespace, own_name = path
    known = (*result.application.workloads, *result.application.services)
    parts = [own_name]
    if any(each.split("/")[1] != namespace for each in known):
        parts.insert(0, namespace)
    if kind != "service":
        parts.insert(0, kind)
    return "/".join(parts)
