"""Sets a plan to a choice of time, and says what that means for each image."""

from collections.abc import Collection, Sequence
from copy import copy, deepcopy
from functools import partial
from pathlib import Path
from typing import Any

from attrs import evolve

from kube_actors.api import Object
from kube_actors.chaos import Plan
from kube_actors.cli.pod_programs.choice import Choice
from kube_actors.cli.pod_programs.lines import image_lines
from kube_actors.cli.pod_programs.scripting import script_unknown
from kube_actors.cli.pod_programs.suggestions import Suggester
from kube_actors.cli.pod_programs.usage import Usage, field_at, objects_at, template_of
from kube_actors.client import objects_of, read_manifest
from kube_actors.node.images import SCRIPTED_IMAGE


def apply_choice(
    plan: Plan, usages: Sequence[Usage], choice: Choice, runtimes: Collection[str]
) -> Plan:
    """Return the plan on the chosen time. ``runtimes`` are those that a cluster file names."""
    plan = evolve(
        plan,
        real_time=choice.time != "virtual",
        skip_idle=choice.time == "skipped",
        pod_network=choice.pod_network,
    )
    if not (plan.real_time and choice.adapts_manifests):
        return plan
    unknown = [] if _others(runtimes) else [u.image for u in usages if u.kind == "unknown"]
    manifests = _adapted_manifests(plan.manifests, unknown)
    objects = objects_of(manifests)
    if old := plan.upgrade_from:
        old = evolve(old, manifests=_adapted_manifests(old.manifests, unknown))
    images = plan.cluster["images"] | dict.fromkeys(unknown, SCRIPTED_IMAGE)
    adapt = partial(_adapted, unknown, [obj for obj in objects if obj.get("kind") == "Service"])
    cluster = {**plan.cluster, "images": images}
    return evolve(plan, manifests=manifests, cluster=cluster, adapt=adapt, upgrade_from=old)


def _adapted_manifests(given: Sequence[Any], unknown: Collection[str]) -> list[Any]:
    objects = map(_creating_directories, script_unknown(objects_of(given), unknown))
    # Copies, so that an error still names an object's file and line.
    manifests = [copy(each) for each in read_manifest(given)]
    for each, value in zip(manifests, objects, strict=True):
        each.value = value
    return manifests


def _adapted(unknown: Collection[str], services: Sequence[Object], obj: Object) -> Object:
    """Adapt an object that is being created. What a controller makes is scripted by its owner."""
    is_owned = field_at(obj, "metadata").get("ownerReferences")
    return _creating_directories(obj if is_owned else script_unknown([obj], unknown, services)[0])


def _creating_directories(obj: Object) -> Object:
    """Return a copy that creates the host directories which a production node would have."""
    obj = deepcopy(obj)
    volumes = objects_at(field_at(template_of(obj), "spec"), "volumes")
    for volume in (field_at(obj, "spec"),) if obj.get("kind") == "PersistentVolume" else volumes:
        if (source := field_at(volume, "hostPath")).get("type") == "Directory":
            source["type"] = "DirectoryOrCreate"
    return obj


def explain_choice(
    usages: Sequence[Usage],
    choice: Choice,
    runtimes: Collection[str],
    *,
    manifests: Sequence[Path],
    catalogue: Path | None,
    is_fetching: bool = False,
) -> list[str]:
    """Return the lines that say which time was chosen, and what runs for each image.

    If it ``is_fetching``, real images get their line from that.
    """
    if is_fetching:
        usages = [usage for usage in usages if usage.kind in ("python", "program")]
    elif choice.time != "virtual" and (others := _others(runtimes)):
        return [
            *choice.notes,
            *(f"image {u.image}: the nodes' runtime ({others}) decides what runs" for u in usages),
        ]
    suggest = Suggester(manifests, catalogue.parent if catalogue else Path(), usages)
    return [*choice.notes, *image_lines(usages, choice, suggest)]


def _others(runtimes: Collection[str]) -> str:
    return " or ".join(sorted({*runtimes} - {"process"}))
