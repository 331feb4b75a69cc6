"""Completes the options that the user has given with those that the repository shows."""

import re
from collections.abc import Iterator, Mapping, Sequence
from functools import cache
from pathlib import Path
from typing import Any

from kube_actors.api import Object
from kube_actors.operators.definition import has_custom_group
from kube_actors.operators.deployment import Deployment, defined_kinds, read_deployment, render
from kube_actors.operators.discovery.installation import find_definitions, find_installation
from kube_actors.operators.discovery.program import find_program, watched_namespace
from kube_actors.operators.discovery.python import to_process
from kube_actors.operators.discovery.repository import Choice, NotDiscovered, Repository
from kube_actors.operators.discovery.samples import find_sample

_ANTI_AFFINITY = re.compile(r"[pP]odAntiAffinity|pod_anti_affinity")


def discover(given: Mapping[str, Any], *, as_process: bool = False) -> Iterator[Choice]:
    """Yield the options that ``given`` lacks for the repository in the working directory.

    ``given`` has the values of the user's options, by their names without dashes. With
    ``as_process``, a Python operator is run by ``--operator``.

    Raises:
        NotDiscovered: The program or a sample was not found; the choices before it are valid.
        ValueError: The user's own manifests cannot be rendered.
    """
    repository = Repository()

    @cache
    def read_once(options: tuple[tuple[str, Any], ...]) -> Deployment:
        return read_deployment(
            given.get("from") or [Path(value) for name, value in options if name == "from"],
            name=given.get("deployment", ""),
            namespace=given.get("namespace") or dict(options).get("namespace", ""),
            values=given.get("values", ()),
            settings=[*(value for name, value in options if name == "set"), *given.get("set", ())],
        )

    def read(choices: Sequence[Choice]) -> Deployment:
        return read_once(tuple(choice[:2] for choice in choices))

    installation = [] if "from" in given else find_installation(repository, read)
    yield from installation
    deployment = read(installation) if installation or "from" in given else None
    is_named = given.keys() & {"python", "operator"}
    program = [] if is_named else list(find_program(repository, deployment))
    yield from to_process(program) if as_process else program
    if "nodes" not in given and _spreads_pods(repository):
        yield Choice("nodes", "3", "its source gives pods an anti-affinity")
    setup = render(list(given["setup"])) if "setup" in given else []
    definitions = _own_definitions([*(deployment.objects if deployment else ()), *setup])
    if not definitions:
        for path, objects in find_definitions(repository):
            definitions += _own_definitions(objects)
            yield Choice("setup", path.as_posix(), "it has CRDs that nothing else installs")
    if given.keys() & {"example", "step"} or any(map(has_custom_group, setup)):
        return
    namespace = watched_namespace(program, deployment)
    if not (sample := find_sample(repository, definitions, namespace)):
        raise NotDiscovered(
            "no sample object was found: give a custom resource with --example FILE, "
            "or any objects that the operator acts on with --step FILE"
        )
    yield sample


def _spreads_pods(repository: Repository) -> bool:
    sources = (*repository.sources(".go"), *repository.sources(".py"))
    return any(_ANTI_AFFINITY.search(repository.text(path)) for path in sources)


def _own_definitions(objects: Sequence[Object]) -> list[Object]:
    definitions = filter(defined_kinds, objects)
    return [crd for crd in definitions if "KopfPeering" not in str(crd["spec"]["names"]["kind"])]
