"""Reinvocation of mutating webhooks.

A webhook with ``reinvocationPolicy: IfNeeded`` is called again if the object changed after its
first call.
"""

from kube_actors.api import Object
from kube_actors.apiserver.admission.webhooks.registered import Webhook


class ReinvocationContext:
    """Tracks which mutating webhooks must be called a second time for a request (reinvocation).

    As in kube-apiserver, mutating admission runs at most two passes.
    """

    def __init__(self) -> None:
        self.is_second = False
        self._left: Object | None = None
        self._reinvocable: set[Webhook] = set()
        self._again: set[Webhook] = set()

    def passes_over(self, webhook: Webhook) -> bool:
        """Check whether to skip a webhook because this is the second pass and it needs no rerun."""
        return self.is_second and webhook not in self._again

    def record_call(self, webhook: Webhook, *, changed: bool) -> None:
        """Record that a webhook was called, and whether it changed the object."""
        if changed:
            self._ask_again()
        if webhook.may_reinvoke:
            self._reinvocable.add(webhook)

    def end(self, obj: Object | None) -> None:
        """End the first pass of mutating admission, and remember the object that it produced."""
        self._left = obj

    def begin_second(self, obj: Object | None) -> None:
        """Begin the reinvocation pass; ``obj`` is the object after the built-in plugins ran again.

        If they changed it, every webhook that was called and asks for reinvocation is called again.
        """
        self.is_second = True
        if obj != self._left:
            self._ask_again()

    def _ask_again(self) -> None:
        self._again |= self._reinvocable
        self._reinvocable = set()
