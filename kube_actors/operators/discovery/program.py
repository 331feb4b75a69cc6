"""Works out the command that the operator's container runs, and the options that run it here."""

import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path, PurePosixPath

from kube_actors.api import Object
from kube_actors.operators.deployment import Deployment, program_arguments, split_command
from kube_actors.operators.discovery import python
from kube_actors.operators.discovery.dockerfile import Image, parse_dockerfile
from kube_actors.operators.discovery.go import find_go_program
from kube_actors.operators.discovery.python import Layout
from kube_actors.operators.discovery.repository import (
    Choice,
    NotDiscovered,
    Repository,
    is_auxiliary,
)

_IMAGE_ONLY_VARIABLE = re.compile(
    r"(PYTHON|PIP_|UV_|POETRY_|LC_|LD_|CGO|DEBIAN_|SSL_|KUBERNETES_).*"
    r"|PATH|HOME|LANG|USER|VIRTUAL_ENV|GO(PATH|OS|ARCH|PROXY|FLAGS|111MODULE)"
)
_WATCH_VARIABLE = re.compile(r"WATCH(ED)?_NAMESPACES?")
_WATCH_FLAG = re.compile(
    r"(?:--(?:watch-)?namespaces?|kopf run.* -n)[= ]([a-z\d][a-z\d-]*)(?![^ ,])"
)
_LAUNCH = re.compile(r"^[ \t]*(exec .*|(?:\S*/)?(?:kopf run|python[\d.]*) .*)", re.MULTILINE)


def find_program(repository: Repository, deployment: Deployment | None) -> Iterator[Choice]:
    """Yield the options that start the operator as its container does. Raises NotDiscovered."""
    container = deployment.pod["spec"]["containers"][0] if deployment and deployment.pod else {}
    env = _known_variables(container, deployment.namespace if deployment else "default")
    layouts = list(_layouts(repository, container, env))
    commands = [_command(layout, container, env) for layout in layouts]
    layout = layouts[0]
    program, arguments = commands[0]
    python_program = python.translate(layout, program)
    go_options = []
    if not python_program:
        go_options = find_go_program(repository, PurePosixPath(*program[:1]).name)
    if not python_program and not go_options:
        for candidate, command in zip(layouts, commands, strict=True):
            if python_program := python.translate(candidate, command[0]):
                layout = candidate
                program, arguments = command
                break
    reason = f"its container runs {shlex.join(program)}"
    mentions = list(arguments)
    # The pod adds the container's own arguments, with their references resolved.
    pod_arguments = program_arguments(
        container.get("command") or (), container.get("args") or (), env
    )
    if pod_arguments == arguments[len(arguments) - len(pod_arguments) :]:
        arguments = arguments[: len(arguments) - len(pod_arguments)]
    elif python_program:
        yield Choice("no-args", True, "the entry point does not pass them on as they are")
    if go_options:
        yield from go_options[:-1]
        yield go_options[-1]._replace(
            value=f"{go_options[-1].value} {shlex.join(arguments)}".strip()
        )
    else:
        if not python_program:
            if not (guessed := python.guess_program(repository)):
                raise NotDiscovered(
                    "no operator was found in this directory: "
                    "give either --operator COMMAND or --python FILE"
                )
            python_program, reason = guessed
            arguments = []
        yield from python.python_options(layout, python_program, arguments, reason)
        yield from python.find_environment(layout)
        yield from python.copy_options(layout, [*mentions, *(layout.image.env | env).values()])
    overridden = _variable_names(container, deployment)
    for name, value in layout.image.env.items():
        if name not in overridden and not _IMAGE_ONLY_VARIABLE.fullmatch(name):
            yield Choice("env", f"{name}={value}", "the Dockerfile sets it")


def watched_namespace(program: Sequence[Choice], deployment: Deployment | None) -> str:
    """Return the only namespace that the operator watches, if that is not its own; or else ""."""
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
    """Yield a layout for each Dockerfile, the likeliest first, and then one without any."""

    def rank(path: Path) -> tuple[bool, ...]:
        return (
            is_auxiliary(path) or "bundle" in str(path),
            "kopf" not in repository.text(path),
            not re.search("operator|controller|manager", f"{path} {repository.text(path)}"),
        )

    paths = sorted(repository.named(r"(.*\.)?(Docker|Container)file([.-].*)?"), key=rank)
    images = [(parse_dockerfile(repository.text(path)), path.parent) for path in paths]
    for image, context in [*images, (Image(), Path())]:
        image.workdir = container.get("workingDir") or image.workdir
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
        words = [*image.entrypoint, *(container.get("args") or image.cmd)]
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
