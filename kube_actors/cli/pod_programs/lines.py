"""Says what runs for each image. Pure."""

from collections.abc import Callable, Iterator, Sequence

from kube_actors.cli.pod_programs.choice import Choice
from kube_actors.cli.pod_programs.usage import Usage

_OFFER = "pass --runtime oci to run the image itself"


def image_lines(
    usages: Sequence[Usage], choice: Choice, suggest: Callable[[Usage], str]
) -> Iterator[str]:
    """Yield one line for each image. ``suggest`` returns a catalogue entry, as one line of YAML."""
    for usage in usages:
        yield f"image {usage.image}: {_fate(usage, choice, suggest)}"


def _fate(usage: Usage, choice: Choice, suggest: Callable[[Usage], str]) -> str:
    if usage.kind == "program" and choice.time == "skipped":
        return f"runs {usage.runs}, with idle time skipped"
    if usage.kind != "unknown":
        if choice.time != "virtual" or usage.kind == "python":
            offer = f"; {_OFFER}" if usage.kind in ("server", "tool") else ""
            return f"runs {usage.runs}{offer}"
        if usage.kind == "program":
            return f"scripted; --skip-idle runs {usage.runs}"
        return f"scripted; {_OFFER}, and --skip-idle runs {usage.runs}"
    if choice.adapts_manifests:
        fate = "scripted"
    elif usage.has_commands:
        return "is not pulled: its containers' commands run with this machine's programs"
    else:
        fate = "cannot start"
    return f"{fate}; {_OFFER}; {usage.runs or f'or add to --images: {suggest(usage)}'}"
