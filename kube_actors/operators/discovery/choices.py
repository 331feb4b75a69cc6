"""Ranks the ways to run a repository's operator, to fill in options that the user left out."""

import re
import shlex
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cache, cached_property
from itertools import islice
from pathlib import Path
from typing import Any

from attrs import evolve, frozen

from kube_actors.api import DEFAULT_RELEASE, Object, release_of
from kube_actors.campaign.charts import defined_kinds, render
from kube_actors.operators.deployment.deployment import Deployment, read_deployment
from kube_actors.operators.discovery import made_up
from kube_actors.operators.discovery.inputs import Inputs, inline, input_options
from kube_actors.operators.discovery.installation import (
    find_definitions,
    find_installations,
    has_roles,
    missing_access,
)
from kube_actors.operators.discovery.observation import Observation, Watch, served_kinds
from kube_actors.operators.discovery.program import find_programs, watched_namespace
from kube_actors.operators.discovery.python import find_environments, to_process
from kube_actors.operators.discovery.repository import (
    DOCKERFILE,
    Choice,
    NotDiscovered,
    Repository,
    is_auxiliary,
)
from kube_actors.operators.plan import has_custom_group

_INSTALLATIONS_MAX, _PROGRAMS_MAX = 3, 4
_ANTI_AFFINITY = re.compile(r"[pP]odAntiAffinity|pod_anti_affinity")
_LISTS, _NAMES = ("from", "values", "set"), ("namespace", "deployment")
_NEED_INSTALLATION = {"values", "set", *_NAMES, "no-args", "host-network"}
_SANDBOX = Choice(
    "sandbox",
    True,
    "the operator's program was guessed, so it is isolated; --no-sandbox "
    "lets it reach this machine",
)
_IMAGE = Choice("operator-image", True, "the operator's source code was not found")


@frozen
class Candidate:
    """One way to run the operator: the test options for its manifests, its program and the rest."""

    installation: Sequence[Choice]
    program: Sequence[Choice]
    extras: Sequence[Choice]
    deployment: Deployment | None

    @property
    def choices(self) -> list[Choice]:
        """All ``kube-actors test`` options for this way to run the operator."""
        return [*self.installation, *self.program, *self.extras]

    @property
    def has_roles(self) -> bool:
        """True if the candidate's manifests have a role or a role binding."""
        return self.deployment is not None and has_roles(self.deployment)

    @property
    def is_image(self) -> bool:
        """True if the candidate runs the operator's own image."""
        return _IMAGE in self.program

    def __str__(self) -> str:
        programs = [c.value for c in self.program if c.option in ("python", "operator")]
        unnamed = "the operator's image" if self.is_image else "the operator"
        text = f"`{programs[0]}`" if programs else unnamed
        if self.deployment is None:
            return f"{text} without a chart or manifests"
        return f"{text} from {self.installation[0].value}" if self.installation else text


class Candidates:
    """The ways to run the operator in the working directory, the likeliest first.

    This class reads files and renders charts, but runs none of the repository's code and writes
    nothing.

    Args:
        given: The values of the user's command-line options, by their names without dashes.
        read: A function to call in place of ``read_deployment``, so that callers can share a cache.
    """

    def __init__(
        self, given: Mapping[str, Any], read: Callable[..., Deployment] | None = None
    ) -> None:
        self.given = given
        self.repository = Repository()
        self.inputs = Inputs(self.repository)
        self._read_deployment = read or cache(read_deployment)
        self._version = given.get("kubernetes-version", DEFAULT_RELEASE.minor)
        kubernetes = release_of(self._version)
        self.setup = render(list(given["setup"]), kubernetes=kubernetes) if "setup" in given else []
        has_inputs = given.keys() & {"example", "step", "record"}
        self.needs_inputs = not (has_inputs or any(map(has_custom_group, self.setup)))

    def ranked(self, passed_over: Callable[[str], None]) -> Iterator[Candidate]:
        """Yield the candidates, best first; ``passed_over`` gets each chart's rendering error.

        Raises:
            NotDiscovered: No program was found.
            ValueError: The user's own manifests cannot be rendered.
        """
        given = self.given
        has_program = False
        rendered: list[Object] = []
        for installation in self._installations(passed_over):
            deployment = self._read(installation) if installation or "from" in given else None
            extras: list[Choice] = []
            if installation and deployment:
                extras += self._access(deployment, Path(str(installation[0].value)))
            if "nodes" not in given and _ANTI_AFFINITY.search(self.repository.source):
                extras.append(
                    Choice("nodes", "3", "the operator's source gives pods an anti-affinity")
                )
            if not _has_definitions([*(deployment.objects if deployment else ()), *self.setup]):
                extras += (choice for choice, _ in self.definitions)
                if rendered and not self.definitions:
                    extras.append(Choice("setup", inline(rendered), "the installation's CRDs"))
            elif deployment:
                rendered = list(filter(defined_kinds, deployment.objects))
            has_image = bool(deployment and deployment.pod)
            if "operator-image" in given:
                if has_image:
                    yield self._of_image(installation, extras, deployment)
                continue
            if given.keys() & {"python", "operator"}:
                for program in self._of_named_program(deployment):
                    yield Candidate(installation, program, extras, deployment)
                continue
            sandboxed = [*extras] if "sandbox" in given else [*extras, _SANDBOX]
            try:
                for program in islice(find_programs(self.repository, deployment), _PROGRAMS_MAX):
                    has_program = True
                    yield Candidate(installation, program, sandboxed, deployment)
            except NotDiscovered as error:
                if not has_program and has_image and "runtime" in given:
                    yield self._of_image(installation, extras, deployment)
                    return
                if not has_program:
                    advice = self.image_advice(Candidate(installation, [], [], deployment))
                    heading, *commands = map(str.strip, advice.splitlines())
                    raise NotDiscovered(f"{error}. {heading} {' && '.join(commands)}") from None

    def _of_image(
        self, installation: list[Choice], extras: list[Choice], deployment: Deployment | None
    ) -> Candidate:
        """Return a candidate that runs the operator's image, with the samples of its chart."""
        self.inputs = Inputs(Repository(self.given.get("from", ())))
        return Candidate(installation, [_IMAGE], extras, deployment)

    def image_advice(self, candidate: Candidate) -> str:
        """Suggest commands that test the operator's image, for when its source does not run."""
        pod = candidate.deployment.pod if candidate.deployment else None
        image = pod["spec"]["containers"][0].get("image", "") if pod else ""
        options = [choice[:2] for choice in candidate.installation if pod]
        options += [(name, each) for name in _LISTS for each in self.given.get(name, ())]
        options += [(name, self.given[name]) for name in _NAMES if name in self.given]
        words = [word for name, value in options for word in (f"--{name}", str(value))]
        words = words if "--from" in words else ["--from", "CHART", *words]
        commands = [["kube-actors", "test", *words, "--runtime", "oci", "--operator-image"]]
        if files := self.repository.named(DOCKERFILE):
            file = [] if Path("Dockerfile") in files else ["-f", files[0].as_posix()]
            tag = image.partition("@")[0] or "IMAGE"
            commands.insert(0, ["docker", "build", "-t", tag, *file, "."])
        heading = f"To test the operator's image {image}".strip() + " instead:"
        return "\n  ".join([heading, *map(shlex.join, commands)])

    def _of_named_program(self, deployment: Deployment | None) -> list[list[Choice]]:
        """List the sets of extra options to try with the operator program that the user named.

        The last set is empty.
        """
        option = "python" if "python" in self.given else "operator"
        found: list[list[Choice]] = []
        with suppress(NotDiscovered):
            found = [
                [choice for choice in program if choice.option not in (option, "build")]
                for program in find_programs(self.repository, deployment)
                if (option, self.given[option]) in (choice[:2] for choice in program)
            ]
        if option == "python" and not found and "interpreter" not in self.given:
            found = find_environments(self.repository)
        return [*filter(None, found), []]

    @cached_property
    def definitions(self) -> list[tuple[Choice, list[Object]]]:
        """The options that install the repository's CRDs, each with its objects."""
        reason = "these files define CRDs that the operator's manifests do not install"
        return [
            (Choice("setup", path.as_posix(), reason), objects)
            if is_whole
            else (Choice("setup", inline(objects), f"the CRDs of {path.as_posix()}"), objects)
            for path, objects, is_whole in find_definitions(self.repository)
        ]

    def _access(self, deployment: Deployment, source: Path) -> list[Choice]:
        """Return the option that adds a service account or roles that the manifests lack."""
        whole = evolve(deployment, objects=[*deployment.objects, *self.setup])
        objects = missing_access(whole, is_example=is_auxiliary(source))
        if not objects or "account" in self.given:
            return []
        is_admin = "roleRef" in objects[-1]
        lacks = "roles, so the operator gets all permissions" if is_admin else "service account"
        return [Choice("setup", inline(objects), f"the operator's manifests have no {lacks}")]

    def _installations(self, passed_over: Callable[[str], None]) -> Iterator[list[Choice]]:
        if "from" not in self.given:
            found = find_installations(self.repository, self._read, passed_over)
            yield from islice(found, _INSTALLATIONS_MAX)
        if "from" in self.given or self.given.keys().isdisjoint(_NEED_INSTALLATION):
            yield []

    def _read(self, choices: Sequence[Choice]) -> Deployment:
        def chosen(option: str) -> list[str]:
            return [str(choice.value) for choice in choices if choice.option == option]

        given = self.given
        return self._read_deployment(
            tuple(given.get("from") or map(Path, chosen("from"))),
            name=given.get("deployment") or "".join(chosen("deployment")),
            namespace=given.get("namespace") or "".join(chosen("namespace")),
            values=tuple(given.get("values", ())),
            settings=(*chosen("set"), *given.get("set", ())),
            no_args="no-args" in given,
            host_network="host-network" in given,
            certificates=tuple(given.get("certificate", ())),
            kubernetes_version=self._version,
        )


def discover(given: Mapping[str, Any], *, as_process: bool = False) -> Iterator[Choice]:
    """Yield the likeliest test options that the user has not given, without running anything.

    ``given`` has the values of the user's options, by their names without dashes. With
    ``as_process``, a Python operator is run by ``--operator``.

    Raises:
        NotDiscovered: The program or a sample was not found; the choices yielded so far are valid.
        ValueError: The user's own manifests cannot be rendered.
    """
    candidates, errors = Candidates(given), list[str]()
    first = next(candidates.ranked(errors.append), None)
    if first is None or (errors and not first.deployment):
        raise no_installation(errors)
    yield from first.installation
    yield from to_process(first.program) if as_process else first.program
    yield from first.extras
    if not candidates.needs_inputs:
        return
    seen = _expected_observation(candidates, first)
    ranked = candidates.inputs.custom(seen)
    ranked = ranked or [each for each in candidates.inputs.built_in(seen) if not each.is_made_up]
    if not ranked:
        raise NotDiscovered(
            "no sample object was found: run the operator's own tests with --suite COMMAND, "
            "give a custom resource with --example FILE, "
            "or any objects that the operator acts on with --step FILE"
        )
    yield from input_options(ranked[0], ranked)


def no_installation(errors: Sequence[str]) -> NotDiscovered:
    """Return the error for a repository in which none of the operator's manifests render."""
    problem = errors[0] if errors else "no chart or Deployment was found"
    return NotDiscovered(
        f"{problem}; --set and --values pass values, and --from names other manifests"
    )


def _expected_observation(candidates: Candidates, candidate: Candidate) -> Observation:
    """Guess the served kinds and the operator's watches, without running the operator.

    If the operator's manifests have no CRDs, the operator is assumed to install them itself.
    """
    deployment = candidate.deployment
    objects = [*(deployment.objects if deployment else ()), *candidates.setup]
    if not _has_definitions(objects):
        objects += (crd for _, definitions in candidates.definitions for crd in definitions)
    if not _has_definitions(objects):
        objects += (
            made_up.open_definition(obj["apiVersion"], obj["kind"])
            for sample in candidates.inputs.samples(r"\w+")
            for obj in filter(has_custom_group, sample.objects)
            if obj["apiVersion"].partition("/")[0] in candidates.repository.source
        )
    kinds = served_kinds(objects)
    namespace = watched_namespace(candidate.program, deployment)
    watches = [Watch(kind.group, kind.plural, namespace) for kind in kinds]
    return Observation(kinds, watches, deployment.namespace if deployment else "default")


def _has_definitions(objects: Sequence[Object]) -> bool:
    return any("KopfPeering" not in str(kind) for obj in objects for _, kind in defined_kinds(obj))
