"""Reads files that hold kube_actors fault schedules or Chaos Mesh objects."""

import logging
from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path
from typing import Final

from kube_actors.chaos.plan.chaos_mesh.experiments import KINDS
from kube_actors.chaos.plan.chaos_mesh.fields import Fields
from kube_actors.chaos.plan.chaos_mesh.steps import read_step
from kube_actors.chaos.plan.chaos_mesh.timeline import Recurrence, Timeline
from kube_actors.faults import Schedule
from kube_actors.serialization import InputError, Malformed, read_documents

_log = logging.getLogger(__name__)
_PAUSE: Final = "experiment.chaos-mesh.org/pause"


def read_faults(
    paths: Iterable[Path],
    *,
    duration_s: float = 120.0,
    namespace: str = "default",
    warn: Callable[[str], object] = _log.warning,
) -> Schedule:
    """Merge files into one schedule.

    Args:
        paths: YAML or JSON files of fault schedules or Chaos Mesh objects.
        duration_s: For how long a Chaos Mesh Schedule keeps starting experiments.
        namespace: The namespace of objects that name none.
        warn: Called with a message about each field that does not act as in Chaos Mesh.

    Raises:
        InputError: A file is invalid or cannot be translated. The message names the line.
    """
    timeline = Timeline(duration_s)
    for path in paths:
        documents = [document for document in read_documents(path) if document.value is not None]
        if not documents:
            raise InputError(path, "the file has no fault schedule and no Chaos Mesh experiment")
        for document in documents:
            for warning in document.convert(partial(_add_document, timeline, namespace)):
                warn(f"{path}: {warning}")
    return Schedule(timeline.entries)


def _add_document(timeline: Timeline, namespace: str, data: object) -> list[Malformed]:
    if not isinstance(data, dict) or data.keys().isdisjoint(("apiVersion", "kind", "spec")):
        timeline.entries += Schedule.from_data(data).entries
        return []
    root = Fields(data)
    is_list = root.take("kind", str).endswith("List")
    if not (objects := root.children("items") if is_list else [root]):
        raise root.error("items", "the list has no Chaos Mesh experiment")
    for fields in objects:
        _add_object(timeline, namespace, fields)
    return root.warnings


def _add_object(timeline: Timeline, namespace: str, root: Fields) -> None:
    root.choice("apiVersion", ("chaos-mesh.org/v1alpha1",))
    kind = root.choice("kind", (*KINDS, "Schedule", "Workflow"))
    metadata = Fields(root.take("metadata", dict, {}), f"{root.path}.metadata".lstrip("."))
    step = read_step(kind, root.child("spec"), metadata.take("namespace", str, namespace))
    root.skip("status")
    root.finish()
    if metadata.take("annotations", dict, {}).get(_PAUSE) == "true":
        root.warn("metadata", f"this object is skipped, because it has the annotation {_PAUSE}")
        return
    if isinstance(step, Recurrence) and step.next_s(0) >= timeline.horizon_s:
        problem = f"the Schedule would not start its experiment within {timeline.horizon_s:g} s"
        raise root.error("spec", f"{problem}; raise --duration, or shorten its schedule")
    before = len(timeline.entries)
    timeline.add(step)
    if len(timeline.entries) == before:
        raise root.error(
            "spec", "this Chaos Mesh object injects no fault, because its deadline passes first"
        )
