"""Warns of ``simulate`` annotations that a chaos test does not understand or use. Pure."""

from collections.abc import Callable, Iterable, Iterator
from typing import Final

from kube_actors.api import SIMULATE_PREFIX, Object, annotation_problem

_OF_SCRIPTS: Final = ("ready-s", "live-s", "stop-s", "run-s", "exit-code", "unhealthy-after-s")
"""The annotations that script a container's behaviour. A real program ignores them."""


def ignored_annotations(manifests: Iterable[Object], runs: Callable[[str], bool]) -> Iterator[str]:
    """Yield a warning for each ``simulate`` annotation that is invalid or will have no effect.

    ``runs`` tests whether a program runs for an image.
    """
    for obj in manifests:
        name = f"{obj['kind'].lower()}/{_field(obj, 'metadata').get('name', '')}"
        spec = _field(obj, "spec")
        template = _field(_field(_field(spec, "jobTemplate"), "spec") or spec, "template")
        for kind, part in ((obj["kind"], obj), ("Pod", template)):
            for key, text in _field(_field(part, "metadata"), "annotations").items():
                if problem := annotation_problem(kind, key, str(text)):
                    yield f"{name}: {problem}"
                elif key in (SIMULATE_PREFIX + each for each in _OF_SCRIPTS):
                    containers = _field(part, "spec").get("containers") or ()
                    if containers and all(runs(found.get("image", "")) for found in containers):
                        yield f"{name}: the annotation {key} has no effect on a real program"


def _field(obj: Object, key: str) -> Object:
    return value if isinstance(value := obj.get(key), dict) else {}
