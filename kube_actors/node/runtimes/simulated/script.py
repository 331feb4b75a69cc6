"""Scripts that say how a simulated container behaves: the delay and failure rate of each stage.

A script is the runtime's default or the one for the image's name. Pod annotations of the form
``simulate.kube-actors.dev/<field>`` override it. The fields are ``run-s: "5"``, ``exit-code: "1"``,
``ready-s: "2"``, ``start-s``, ``pull-s``, ``stop-s``, ``sandbox-s``, ``pull-failure: "true"``,
``live-s``, ``unhealthy-after-s``, ``exec-output: "text"`` and ``exec-exit-code``, and for init
containers ``init-run-s`` and ``init-exit-code``. The module is pure, apart from the random
generator that callers pass in.
"""

import math
import random
from collections.abc import Iterable
from typing import Any

from attrs import evolve, field

from kube_actors._base.frozen import frozen
from kube_actors.api import SIMULATE_PREFIX, annotation_seconds

ANNOTATION_PREFIX = SIMULATE_PREFIX


@frozen
class Stage:
    """A simulated step: takes ``delay_s`` plus up to ``jitter_s``; fails at ``failure_rate``."""

    delay_s: float = 0.0
    jitter_s: float = 0.0
    failure_rate: float = 0.0

    def duration_s(self, rng: random.Random) -> float:
        """Return a duration; ``rng`` is used only if there is jitter."""
        return self.delay_s + (rng.uniform(0.0, self.jitter_s) if self.jitter_s else 0.0)

    def fails(self, rng: random.Random) -> bool:
        """Decide randomly whether this step fails; ``rng`` is unused if ``failure_rate`` is 0."""
        return self.failure_rate > 0.0 and rng.random() < self.failure_rate


BRIEFLY, FOR_EVER = Stage(0.1), Stage(float("inf"))


@frozen
class Script:
    """The behaviour of a simulated container, as one ``Stage`` per lifecycle step.

    - ``run``: how long it runs (inf: until stopped). It exits with ``exit_code``, or 1 on failure.
      If None, init, Job and hook containers exit quickly (``BRIEFLY``) and others never do.
    - ``ready``: the delay until startup and readiness probes pass; on failure they never do.
    - ``live_after_s``: the delay until the liveness probe passes. If None, it is ``ready`` for a
      probe that cannot pass before the readiness probe does, and 0 for others.
    - ``unhealthy_after_s``: the delay until the liveness probe fails.
    - ``login``: the ``user:password`` that a pod's pull secret needs for this image.
    - ``exec_output``, ``exec_exit_code``: the result of every exec session.
    """

    sandbox: Stage = Stage()
    pull: Stage = Stage()
    start: Stage = Stage()
    ready: Stage = Stage()
    run: Stage | None = None
    stop: Stage = Stage()
    exit_code: int = 0
    stop_exit_code: int = 0
    unhealthy_after_s: float = float("inf")
    exec_output: str = ""
    exec_exit_code: int = 0
    login: str = field(default="", repr=False)
    live_after_s: float | None = None


_STAGES = {
    "sandbox-s": "sandbox",
    "pull-s": "pull",
    "start-s": "start",
    "ready-s": "ready",
    "run-s": "run",
    "stop-s": "stop",
}


def annotated(script: Script, annotations: Iterable[tuple[str, str]]) -> Script:
    """Return the script with a pod's annotations applied; invalid ones are ignored."""
    for key, text in annotations:
        if not key.startswith(ANNOTATION_PREFIX):
            continue
        name = key.removeprefix(ANNOTATION_PREFIX)
        if name == "pull-failure":
            rate = 1.0 if text == "true" else 0.0
            script = evolve(script, pull=evolve(script.pull, failure_rate=rate))
            continue
        if name == "exec-output":
            script = evolve(script, exec_output=text)
            continue
        value = annotation_seconds(text)
        if value is None or (name.endswith("code") and (math.isinf(value) or text[-1].isalpha())):
            continue
        if name in _STAGES:
            stage: Stage = getattr(script, _STAGES[name]) or Stage()
            change: dict[str, Any] = {_STAGES[name]: evolve(stage, delay_s=value)}
            script = evolve(script, **change)
        elif name == "exit-code":
            script = evolve(script, exit_code=int(value))
        elif name == "exec-exit-code":
            script = evolve(script, exec_exit_code=int(value))
        elif name == "live-s":
            script = evolve(script, live_after_s=value)
        elif name == "unhealthy-after-s":
            script = evolve(script, unhealthy_after_s=value)
    return script


_HOOKS = ("helm.sh/hook", "argocd.argoproj.io/hook")


def runs_to_completion(pod: dict[str, Any]) -> bool:
    """Return whether a pod is meant to end: it belongs to a Job, or is a hook of Helm or Argo CD.

    A hook with ``restartPolicy: Always`` would only be restarted, so it keeps running.
    """
    metadata = pod["metadata"]
    if any(owner["kind"] == "Job" for owner in metadata.get("ownerReferences") or ()):
        return True
    is_hook = any(key in (metadata.get("annotations") or ()) for key in _HOOKS)
    return is_hook and pod["spec"].get("restartPolicy") in ("Never", "OnFailure")


def of_init_container(annotations: Iterable[tuple[str, str]]) -> Iterable[tuple[str, str]]:
    """Return a pod's simulation annotations as they apply to its init containers.

    ``run-s`` and ``exit-code`` are dropped, and ``init-run-s`` and ``init-exit-code`` take their
    names.
    """
    ends = (f"{ANNOTATION_PREFIX}run-s", f"{ANNOTATION_PREFIX}exit-code")
    return ((key.replace("/init-", "/"), text) for key, text in annotations if key not in ends)
