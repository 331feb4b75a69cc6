"""Warnings about input that a chaos test does not understand, or does not use. Pure."""

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from difflib import get_close_matches
from typing import Final

from attrs import evolve

from kube_actors.api import SIMULATE_PREFIX, Object, annotation_problem
from kube_actors.chaos.judge import LEFT_OUT
from kube_actors.chaos.plan import Limits, Plan, sweep
from kube_actors.chaos.report.result import Result
from kube_actors.faults import CATALOGUE

_NO_POD: Final = "the manifests have no running pod"
_OF_SCRIPTS: Final = ("ready-s", "live-s", "stop-s", "run-s", "exit-code", "unhealthy-after-s")
"""The annotations that script a container's behaviour. A real program ignores them."""


def ignored_annotations(manifests: Iterable[Object], runs: Callable[[str], bool]) -> Iterator[str]:
    """Yield a warning for each ``simulate`` annotation that is invalid or will have no effect.

    ``runs`` tests whether a program runs for an image.
    """
    for obj in manifests:
        name = f"{obj['kind'].lower()}/{_field(obj, 'metadata').get('name', '')}"
        spec = _field(obj, "spec")
        template = _field(_field(_field(spec, "jobTemplate"), "spec") or spec, "template")
        for kind, part in ((obj["kind"], obj), ("Pod", template)):
            for key, text in _field(_field(part, "metadata"), "annotations").items():
                if problem := annotation_problem(kind, key, str(text)):
                    yield f"{name}: {problem}"
                elif key in (SIMULATE_PREFIX + each for each in _OF_SCRIPTS):
                    containers = _field(part, "spec").get("containers") or ()
                    if containers and all(runs(found.get("image", "")) for found in containers):
                        yield f"{name}: the annotation {key} has no effect on a real program"


def _field(obj: Object, key: str) -> Object:
    return value if isinstance(value := obj.get(key), dict) else {}


def unused_faults(wanted: Collection[str], results: Sequence[Result]) -> list[str]:
    """Return a warning for each fault or fault group in ``--fault`` that no run injected."""
    names = {hit.fault.name for result in results for hit in result.hits}
    used = names | {CATALOGUE[name].group for name in names}
    return [
        _unknown_fault(word) or f"--fault {word}: no run injected this fault"
        for word in wanted
        if word not in used
    ]


def _unknown_fault(word: str) -> str:
    """Return a message if ``word`` names no fault or fault group; otherwise ""."""
    known = {*CATALOGUE, *(spec.group for spec in CATALOGUE.values())}
    if word in known:
        return ""
    close = get_close_matches(word, known, 1)
    advice = f"; did you mean {close[0]}?" if close else ""
    return f"--fault {word} is not a fault or group{advice}"


def describe_empty_sweep(plan: Plan, baseline: Result) -> str:
    """Say why no single-fault run follows ``baseline``, the run without faults."""
    app, scripted, inside = baseline.application, baseline.scripted, baseline.real_pod_faults
    possible = sweep(evolve(plan, faults=()), app, scripted, inside, groups=baseline.groups)
    names = sorted({entry.fault.name for each in possible for entry in each.schedule.entries})
    reasons = list(filter(None, map(_unknown_fault, plan.faults)))
    if not names:
        reasons.append(_NO_POD)
    elif known := [word for word in plan.faults if not _unknown_fault(word)]:
        reasons.append(
            f"--fault {', '.join(known)} is not in this application's sweep, which has "
            f"{', '.join(names)}"
        )
    return f"there is no single fault to try: {'; '.join(reasons)}"


def require_checked(limits: Limits, results: Sequence[Result]) -> None:
    """Raise ValueError if the user set a limit, such as ``--max-outage``, that no run measured."""
    subjects = {name.partition("/")[0] for result in results for name in result.traffic}
    is_excluding = any(each.exemption == LEFT_OUT for result in results for each in result.exempted)
    if limits.drain_s is not None and not any(result.holdups for result in results):
        raise ValueError("--max-drain checked nothing: no run had a drain")
    if limits.stale_s is not None and not any(result.reads for result in results):
        raise ValueError("--max-stale checked nothing: no read succeeded during a fault")
    if limits.outage_s is not None and not subjects:
        why = "all Services and pods are left out (see --exclude)" if is_excluding else _NO_POD
        raise ValueError(f"--max-outage checked nothing: {why}")
    if (limits.errors, limits.error_share) != (None, None) and "service" not in subjects:
        why = "the manifests have no Service"
        if is_excluding:
            why = "all Services are left out, by --exclude or because they lead to no pod"
        raise ValueError(f"--max-errors checked nothing: {why}")
