"""Union of the node authorizer and RBAC: a request is allowed if either allows it."""

from collections.abc import Awaitable, Callable

from kube_actors.api import errors
from kube_actors.apiserver.auth.authorization import Attributes, Authorizer, forbidden
from kube_actors.apiserver.auth.node.rules import NodeRules
from kube_actors.apiserver.cache import WatchCache
from kube_actors.apiserver.request import User


class NodeAuthorizer(Authorizer):
    """The node and RBAC authorizer; ``authorize`` lets the cache catch up before denying a node."""

    def __init__(self, cache: WatchCache) -> None:
        super().__init__(cache)
        self.nodes = NodeRules(cache)

    def allows(self, user: User, asked: Attributes) -> bool:
        """Say whether the rules for nodes or any role of the user allow it."""
        return self._refusal(user, asked) is None or super().allows(user, asked)

    def check(self, user: User, asked: Attributes) -> None:
        """Raise ``StatusError`` 403 with Kubernetes' message, and why, unless allowed."""
        if not self.allows(user, asked):
            raise _refused(user, asked, self.refusal(user, asked))

    async def authorize(
        self, user: User, asked: Attributes, catch_up: Callable[[], Awaitable[object]]
    ) -> None:
        """Raise ``StatusError`` 403 unless allowed.

        A node is told of a pod by one apiserver and asks another for its secrets, whose cache
        may be behind: nothing is refused to it but after ``catch_up``.
        """
        if self.allows(user, asked):
            return
        if user.node is not None:
            await catch_up()
        self.check(user, asked)

    def refusal(self, user: User, asked: Attributes) -> str:
        """Say why it is not allowed, "" when there is nothing to say."""
        absent = self.unresolved(user, asked.namespace)
        return "\n".join(filter(None, (self._refusal(user, asked), absent and f"RBAC: {absent}")))

    def _refusal(self, user: User, asked: Attributes) -> str | None:
        node = user.node
        if node is None:
            return ""
        if not node:
            return f'unknown node for user "{user.name}"'
        return self.nodes.refusal(node, asked)


def _refused(user: User, asked: Attributes, reason: str) -> errors.StatusError:
    error = forbidden(user, asked)
    if not reason:
        return error
    text = f"{error.message}: {reason}"
    return errors.StatusError(error.code, error.reason, text, error.details)
