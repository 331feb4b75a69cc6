"""Replaces the containers of unknown images, for a run in which the other pods are real. Pure."""

import re
from collections.abc import Collection, Sequence
from copy import deepcopy
from typing import Any, Final

from kube_actors.api import Object
from kube_actors.chaos import HOOK
from kube_actors.cli.pod_programs.usage import (
    declared_ports,
    field_at,
    objects_at,
    target_ports,
    template_of,
)

_PROBES: Final = ("startupProbe", "readinessProbe", "livenessProbe")
_HANDLERS: Final = ("exec", "grpc", "httpGet", "tcpSocket")
_SLEEP: Final = re.compile(r"(?:\S*sh -\w*c +)?(?:\S*/)?sleep +([0-9]+)s?\b")


def script_unknown(
    objects: Sequence[Object], unknown: Collection[str], services: Sequence[Object] = ()
) -> list[Object]:
    """Return the objects with each container of these images set up for ``SCRIPTED_IMAGE``.

    Such a container listens on its ports and passes its probes, or exits at once if it is meant to
    end. ``services`` are those beyond the objects' own that may lead to it.
    """
    scripted = [deepcopy(obj) for obj in objects]
    for obj in scripted:
        spec = field_at(template := template_of(obj), "spec")
        main, first = objects_at(spec, "containers"), objects_at(spec, "initContainers")
        ours = [each for each in (*main, *first) if str(each.get("image")) in unknown]
        taken = {port for each in (*main, *first) for port in declared_ports(each)}
        # A real container of the pod may listen on a port that it does not declare.
        is_alone = all(each in ours for each in main)
        spare = set(target_ports(template, (*objects, *services))) - taken if is_alone else set()
        may_end = spec.get("restartPolicy") in ("Never", "OnFailure")
        is_hook = may_end and HOOK in field_at(obj, "metadata", "annotations")
        for container in ours:
            is_init = container in first and container.get("restartPolicy") != "Always"
            if is_init or is_hook or obj["kind"] in ("Job", "CronJob"):
                _script(container, ["exit"])
            else:
                _script(
                    container, [str(port) for port in sorted(declared_ports(container) | spare)]
                )
                spare = set()
    return scripted


def _script(container: dict[str, Any], arguments: list[str]) -> None:
    container.pop("command", None)
    container["args"] = arguments
    for probe in filter(None, (field_at(container, name) for name in _PROBES)):
        for handler in _HANDLERS:
            probe.pop(handler, None)
        if arguments and arguments[0].isdecimal():
            probe["tcpSocket"] = {"port": int(arguments[0])}
        else:
            probe["exec"] = {"command": ["true"]}
    hooks = field_at(container, "lifecycle")
    for name in ("postStart", "preStop"):
        command = field_at(hooks, name, "exec").get("command")
        if isinstance(command, list) and (found := _SLEEP.match(" ".join(map(str, command)))):
            hooks[name] = {"exec": {"command": ["sleep", found[1]]}}
        elif not field_at(hooks, name, "sleep"):
            hooks.pop(name, None)
