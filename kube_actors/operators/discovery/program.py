"""Finds the command of the operator's container, and the test options that run it locally."""

import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path, PurePosixPath

from kube_actors.api import Object
from kube_actors.node.images import Stage, read_dockerfile
from kube_actors.operators.deployment.arguments import program_arguments, split_command
from kube_actors.operators.deployment.deployment import Deployment
from kube_actors.operators.discovery import python
from kube_actors.operators.discovery.go import find_go_programs
from kube_actors.operators.discovery.languages import find_other_programs
from kube_actors.operators.discovery.layout import Layout, copy_options
from kube_actors.operators.discovery.repository import (
    DOCKERFILE,
    Choice,
    NotDiscovered,
    Repository,
    is_auxiliary,
)

_IMAGE_ONLY_VARIABLE = re.compile(
    r"(PYTHON|PIP_|UV_|POETRY_|LC_|LD_|CGO|DEBIAN_|SSL_|KUBERNETES_).*"
    r"|PATH|(JAVA_)?HOME|LANG|USER|VIRTUAL_ENV|GO(PATH|OS|ARCH|PROXY|FLAGS|111MODULE)"
)
_WATCH_VARIABLE = re.compile(r"WATCH(ED)?_NAMESPACES?")
_WATCH_FLAG = re.compile(
    r"(?:--(?:watch-)?namespaces?|kopf run.* -n)[= ]([a-z\d][a-z\d-]*)(?![^ ,])"
)
_PYTHON_OPERATOR = re.compile(r"(?m)^(import|from) (kopf|kubernetes|kr8s|lightkube|pykube)")
_GO_OPERATOR = re.compile(r"controller-runtime|client-go/(informers|tools/cache)|knative\.dev")
_LAUNCH = re.compile(
    r"^[ \t]*(exec [^\d<>&].*|(?:\S*/)?(?:kopf run|python[\d.]*|node|java) .*)", re.MULTILINE
)


def find_programs(repository: Repository, deployment: Deployment | None) -> Iterator[list[Choice]]:
    """Yield the options of each way to start the operator, beginning with its container's command.

    Raises NotDiscovered if no way is found.
    """
    known: list[object] = []
    problem = (
        "no operator was found in this directory: give either --operator COMMAND or --python FILE"
    )
    finder = _Finder(repository, deployment)
    own = list(finder.in_image())
    sources = [
        finder.in_go(),
        finder.in_source(only_operators=bool(own or _GO_OPERATOR.search(repository.source))),
    ]
    # Go beside a Python operator is a tool or an operand, unless it has a controller of its own.
    is_python = _PYTHON_OPERATOR.search(repository.source)
    if is_python and not _GO_OPERATOR.search(repository.source):
        sources.append(sources.pop(0))
    if not (own or (repository.sources(".go") and _GO_OPERATOR.search(repository.source))):
        sources.append(finder.in_other_languages())
    for programs in (own, *sources):
        try:
            for program in programs:
                if (options := [choice[:2] for choice in program]) not in known:
                    known.append(options)
                    yield program
        except NotDiscovered as error:
            if not (known or is_python):
                raise
            problem = str(error)
    if not known:
        raise NotDiscovered(problem)


class _Finder:
    """Finds the repository's programs that may be the operator of one set of manifests."""

    def __init__(self, repository: Repository, deployment: Deployment | None) -> None:
        container = deployment.pod["spec"]["containers"][0] if deployment and deployment.pod else {}
        env = _known_variables(container, deployment.namespace if deployment else "default")
        self._repository = repository
        self._env = env
        self._overridden = _variable_names(container, deployment)
        self._images = [
            (layout, *_command(layout, container, env))
            for layout in _layouts(repository, container, env)
        ]
        self._pod_arguments = program_arguments(
            container.get("command") or (), container.get("args") or (), env
        )

    def in_image(self) -> Iterator[list[Choice]]:
        """Yield the test options that run the program of the operator's image locally.

        The likeliest image is used, as the repository's other images may be node agents.
        """
        is_go = _GO_OPERATOR.search(self._repository.source) or not _PYTHON_OPERATOR.search(
            self._repository.source
        )
        has_go = is_go and self._repository.sources(".go")
        for layout, command, arguments in self._images[: 1 if has_go else None]:
            reason = f"the container runs {shlex.join(command)}"
            own = self._without_pod_arguments(arguments)
            no_args = Choice(
                "no-args",
                True,
                "the image's entry point passes other arguments than those in the manifests",
            )
            if program := python.translate(layout, command):
                options = python.python_options(
                    layout, program, arguments if own is None else own, reason
                )
                yield from self._in_environments(
                    layout, [no_args, *options] if own is None else [*options], arguments
                )
                return

    def in_source(self, *, only_operators: bool) -> Iterator[list[Choice]]:
        layout, _, arguments = self._images[0]
        for program, reason in python.guess_programs(self._repository):
            if only_operators and not re.search("operator|controller|kopf", f"{program} {reason}"):
                continue
            options = list(python.python_options(layout, program, [], reason))
            yield from self._in_environments(layout, options, arguments)

    def in_go(self) -> Iterator[list[Choice]]:
        executable = PurePosixPath(*self._images[0][1][:1]).name
        return self._as_in_image(find_go_programs(self._repository, executable))

    def in_other_languages(self) -> Iterator[list[Choice]]:
        return self._as_in_image(find_other_programs(*self._images[0][:2]))

    def _as_in_image(self, programs: Iterator[list[Choice]]) -> Iterator[list[Choice]]:
        """Add the arguments, files and environment variables that the program has in its image."""
        layout, _, arguments = self._images[0]
        own = self._without_pod_arguments(arguments)
        for *options, last in programs:
            line = f"{last.value} {shlex.join(arguments if own is None else own)}".strip()
            copies = copy_options(layout, [*arguments, *(layout.image.env | self._env).values()])
            parts = (copy for copy in copies if not str(copy.value).startswith(".:"))
            yield [*options, last._replace(value=line), *parts, *self._variables(layout)]

    def _without_pod_arguments(self, arguments: list[str]) -> list[str] | None:
        """Strip the container's ``args`` from ``arguments``; None unless it ends with them."""
        count = len(arguments) - len(self._pod_arguments)
        return arguments[:count] if arguments[count:] == self._pod_arguments else None

    def _in_environments(
        self, layout: Layout, options: list[Choice], arguments: list[str]
    ) -> Iterator[list[Choice]]:
        mentions = [*arguments, *(layout.image.env | self._env).values()]
        rest = [*copy_options(layout, mentions), *self._variables(layout)]
        for environment in python.find_environments(self._repository):
            yield [*python.with_console_script(options, environment), *environment, *rest]

    def _variables(self, layout: Layout) -> Iterator[Choice]:
        for name, value in layout.image.env.items():
            if name not in self._overridden and not _IMAGE_ONLY_VARIABLE.fullmatch(name):
                yield Choice(
                    "env",
                    f"{name}={value}",
                    "the operator's Dockerfile sets this environment variable",
                )


def watched_namespace(program: Sequence[Choice], deployment: Deployment | None) -> str:
    """Return the namespace that the operator is told to watch; the first, if it has a list.

    Returns "" if the operator watches all namespaces, or if that namespace is its own.
    """
    container = deployment.pod["spec"]["containers"][0] if deployment and deployment.pod else {}
    own_namespace = deployment.namespace if deployment else "default"
    env = _known_variables(container, own_namespace)
    words = [str(choice.value) for choice in program if choice.option in ("python", "operator")]
    words += program_arguments(container.get("command") or (), container.get("args") or (), env)
    words += [f"--watch-namespace={env[name]}" for name in env if _WATCH_VARIABLE.fullmatch(name)]
    flag = _WATCH_FLAG.search(" ".join(words))
    return flag[1] if flag and flag[1] not in (own_namespace, "all") else ""


def _known_variables(container: Object, namespace: str) -> dict[str, str]:
    known = {}
    for variable in container.get("env") or ():
        field = ((variable.get("valueFrom") or {}).get("fieldRef") or {}).get("fieldPath")
        value = namespace if field == "metadata.namespace" else variable.get("value")
        if value:
            known[variable.get("name", "")] = value
    return known


def _variable_names(container: Object, deployment: Deployment | None) -> set[str]:
    """Return the names of the variables that a container sets through ``env`` or ``envFrom``."""
    names = {variable.get("name") for variable in container.get("env") or ()}
    objects = deployment.objects if deployment else ()
    for source in container.get("envFrom") or ():
        source_name = (source.get("configMapRef") or source.get("secretRef") or {}).get("name")
        for obj in objects:
            if (
                obj["kind"] in ("ConfigMap", "Secret")
                and obj["metadata"].get("name") == source_name
            ):
                keys = [*(obj.get("data") or ()), *(obj.get("stringData") or ())]
                names.update((source.get("prefix") or "") + key for key in keys)
    return names


def _layouts(repository: Repository, container: Object, env: Mapping[str, str]) -> Iterator[Layout]:
    """Yield each Dockerfile's map of image paths to files, likeliest first, then an empty map."""
    image_name = re.split("[:@]", (container.get("image") or "").rpartition("/")[2])[0]

    def rank(path: Path) -> tuple[bool, ...]:
        return (
            is_auxiliary(path) or "bundle" in str(path),
            "kopf" not in repository.text(path),
            not (path.parent.name and image_name.endswith(path.parent.name.replace("_", "-"))),
            not re.search("operator|controller|manager", str(path)) and path != Path("Dockerfile"),
            not re.search("operator|controller|manager", f"{path} {repository.text(path)}"),
        )

    paths = sorted(repository.named(DOCKERFILE), key=rank)
    images = [(read_dockerfile(repository.text(path)) or Stage(), path.parent) for path in paths]
    for image, context in [*images, (Stage(), Path())]:
        image.working_dir = container.get("workingDir") or image.working_dir or "/"
        if "PYTHONPATH" in env:
            image.env["PYTHONPATH"] = env["PYTHONPATH"]
        yield Layout(repository, image, context)


def _command(
    layout: Layout, container: Object, env: Mapping[str, str]
) -> tuple[list[str], list[str]]:
    """Return the container's program and its arguments, looking into an entry point script."""
    image = layout.image
    if command := container.get("command"):
        words = [*command, *(container.get("args") or ())]
    else:
        words = [*image.entrypoint, *(container.get("args") or image.command)]
    env = {**image.env, **env}
    program, arguments = split_command(words, env)
    if program and program[0].startswith("-") and program[0] != "-m":
        return [], words  # The entry point is that of a base image.
    script = layout.file(program[0]) if len(program) == 1 else None
    text = layout.repository.text(script) if script else ""
    is_shell = script and (script.suffix == ".sh" or re.match(r"#!.*sh\b", text))
    if is_shell and (lines := _LAUNCH.findall(text.replace("\\\n", " "))):
        line = re.sub(r'"?\$\{?[@*]\}?"?', lambda _: shlex.join(arguments), lines[-1])
        return split_command(["sh", "-c", re.sub(r'"?\$\{\w+\[[@*]\]\}"?', "", line)], env)
    return program, arguments
