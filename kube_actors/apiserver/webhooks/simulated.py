"""Webhooks whose pods are simulated: nothing is called, and annotations script the outcome.

``simulate.kube-actors.dev/webhook`` is ``allow`` (the default), ``deny`` or ``fail``;
``webhook-message`` is the reason given, and ``webhook-s`` is how long the call takes.
"""

from collections.abc import Mapping

import anyio

from kube_actors._base.frozen import frozen
from kube_actors.api import SIMULATE_PREFIX, annotation_seconds, quote
from kube_actors.apiserver.webhooks.failures import WebhookFailed

_OUTCOME = f"{SIMULATE_PREFIX}webhook"
_OUTCOMES = ("allow", "deny", "fail")


class SimulatedBackend(WebhookFailed):
    """Raised instead of calling a webhook whose Service has only simulated pods as endpoints.

    ``pod`` is ``namespace/name`` of one of them. ``annotations`` are that pod's, overridden by the
    Service's. ``endpoint`` is its address and port.
    """

    def __init__(
        self, pod: str, annotations: Mapping[str, str], endpoint: tuple[str, int] = ("", 0)
    ) -> None:
        super().__init__(f"pod {pod} is simulated, so nothing listens on its ports")
        self.pod = pod
        self.annotations = annotations
        self.endpoint = endpoint


@frozen
class WebhookScript:
    """How a webhook whose pods are simulated responds, as annotations prescribe.

    ``outcome`` is allow, deny or fail. ``remark`` is a note for the client about an invalid
    annotation that was ignored.
    """

    outcome: str = "allow"
    message: str = ""
    delay_s: float = 0.0
    remark: str = ""

    @classmethod
    def of(cls, annotations: Mapping[str, str]) -> "WebhookScript":
        """Read a simulated webhook's behaviour from annotations, ignoring invalid values."""
        outcome, remark = annotations.get(_OUTCOME, "allow"), ""
        if outcome not in _OUTCOMES:
            remark = f"; {_OUTCOME} must be allow, deny or fail, not {quote(outcome[:40])}"
            outcome = "allow"
        delay_s = annotation_seconds(annotations.get(f"{_OUTCOME}-s", "0")) or 0.0
        usual = "simulated denial" if outcome == "deny" else "simulated failure"
        message = annotations.get(f"{_OUTCOME}-message") or usual
        return cls(outcome, message, delay_s, remark)

    async def play(self, timeout_s: float) -> bool:
        """Sleep for the scripted delay, then return whether the request is allowed.

        Raises:
            WebhookFailed: The script fails the call, or takes ``timeout_s`` or longer.
        """
        if self.delay_s > 0:
            await anyio.sleep(min(self.delay_s, timeout_s))
        if self.delay_s >= timeout_s:
            raise WebhookFailed("context deadline exceeded (simulated)")
        if self.outcome == "fail":
            raise WebhookFailed(self.message)
        return self.outcome == "allow"
