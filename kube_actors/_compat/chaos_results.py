"""Builds a ``chaos.Result`` from the arguments that earlier releases took: one for each view."""

from pkgutil import resolve_name
from typing import Any

_POSITIONAL = """
    seed schedule violation injected skipped ready requests end_s log group application hits
    traffic pods holdups unfinished pod_logs properties hazards scripted warnings evidence
    real_pod_faults writes repeats recurrences unmeasured set_up_error event_lines signals
    is_preparation further_violations exempted crashes title series groups addresses log_gaps reads
    sent has_skipped outdated_images visits starvation links diagnoses history history_file losses
    refused_starts not_measured record
""".split()  # noqa: SIM905
_STILL_FIELDS = ("record", "repeats", "recurrences")


def result_fields(arguments: tuple[Any, ...], keywords: dict[str, Any]) -> dict[str, Any]:
    """Return today's keyword arguments for those of ``Result(seed, …)`` or ``evolve``."""
    fields = dict(zip(_POSITIONAL, arguments, strict=False)) | keywords
    views = {n: fields.pop(n) for n in _POSITIONAL if n in fields and n not in _STILL_FIELDS}
    record_type = resolve_name("kube_actors.chaos.record:Record")
    verdict_type = resolve_name("kube_actors.chaos.judge:RunVerdict")
    return fields | {
        "record": fields.get("record") or record_type(views.get("seed", 0)),
        "verdict": fields.get("verdict") or verdict_type(),
        "given": {**fields.get("given", {}), **views},
    }
