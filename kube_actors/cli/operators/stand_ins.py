"""The options of ``kube-actors test`` for what an operator needs outside the API."""

from collections.abc import Iterable
from pathlib import Path
from typing import TYPE_CHECKING

import click

from kube_actors.cli.backups import keep_comments
from kube_actors.cli.flags import FILE, together
from kube_actors.cli.output import echo, show_progress
from kube_actors.cli.parameters import InputPath

if TYPE_CHECKING:
    from kube_actors.api import Object
    from kube_actors.operators import JudgedRecord, OperatorTest

stand_in_options = together(
    click.option(
        "--runtime",
        type=click.Choice(["oci", "runc", "crun"]),
        help="oci runs the pods' real images, from Docker, Podman or their registries, and skips "
        "idle time [default: pods are simulated].",
    ),
    click.option(
        "--stand-ins",
        type=InputPath(),
        help="A file of scripted responses to the operator's HTTP and exec calls.",
    ),
    click.option(
        "--save-stand-ins",
        type=FILE,
        help="Run the operator once, and draft a --stand-ins file from its "
        "unanswered HTTP and exec calls.",
    ),
    click.option(
        "--images",
        type=InputPath(),
        help="An image catalogue: a file that maps image names to the programs that the "
        "operator's pods run.",
    ),
)
"""Adds ``--stand-ins`` and its related options to a command."""


def suggest_stand_ins(fault_free: "JudgedRecord", *, has_stand_ins: bool) -> None:
    """Name the options that help an operator whose calls found no server without any fault."""
    from kube_actors.operators.judge import outside_calls

    is_simulated = fault_free.images is None
    advice = "--runtime oci runs the pods' real images, and " if is_simulated else ""
    advice += "--save-stand-ins FILE drafts scripted responses"
    if fault_free.refusals:
        echo(f"the operator could not reach {fault_free.refusals[0][1]}: {advice}", err=True)
    elif is_simulated and not has_stand_ins and (calls := outside_calls(fault_free)):
        targets = ", ".join(sorted(calls))
        echo(f"the operator calls into simulated pods ({targets}): {advice}", err=True)


def fetch_images_of(test: "OperatorTest") -> None:
    """Fetch the real images that the test's manifests name. Raises ValueError."""
    if test.runtime:
        from kube_actors.cli.pod_programs import fetch_images
        from kube_actors.operators.plan import ImageUnusable

        show_progress("", err=True)
        objects = _starting_objects(
            obj for step in (test.setup, *test.steps) for obj in step.applied
        )
        try:
            test.image_policy = fetch_images(objects, test.images)
        except ValueError as error:
            raise ImageUnusable(str(error)) from None


def _starting_objects(objects: Iterable["Object"]) -> list["Object"]:
    """Leave out the pods and workloads that start no container, such as the operator's own."""
    from kube_actors.operators.plan import NO_SCHEDULER

    def is_idle(spec: object) -> bool:
        return isinstance(spec, dict) and (
            spec.get("replicas") == 0 or spec.get("schedulerName") == NO_SCHEDULER
        )

    return [obj for obj in objects if not is_idle(obj.get("spec"))]


def save_stand_ins(test: "OperatorTest", path: Path) -> None:
    """Write the test's stand-ins and a skeleton of the missing ones. Raises ValueError, OSError."""
    from kube_actors.operators import draft_stand_ins
    from kube_actors.serialization import EMPTY_FILE, FileKind, check_output, write_output

    given = test.arguments.get("stand_ins")
    is_extended = given and path.exists() and path.samefile(given)
    old = path.read_bytes() if is_extended else b""
    replaces = FileKind.unchanged(old) if is_extended else EMPTY_FILE
    try:
        check_output(path, replaces)
    except FileExistsError:
        raise ValueError(
            f"{path} exists: to add rules to this file, also pass it with --stand-ins"
        ) from None
    text, added = draft_stand_ins(test)
    show_progress("", err=True)
    if not added:
        echo("the operator made no HTTP or exec call that lacks a response: nothing was written")
        return
    keep_comments(path, old, text)
    write_output(path, text, replaces)
    echo(f"new rules in {path}: {added}. Fill in their responses, and run with --stand-ins {path}")
