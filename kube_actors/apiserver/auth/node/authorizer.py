"""Union of the node authorizer and RBAC: a request is allowed if either allows it."""

from collections.abc import Awaitable, Callable

from kube_actors.apiserver.auth.authorization import Attributes, Authorizer, forbidden
from kube_actors.apiserver.auth.node.rules import NodeRules
from kube_actors.apiserver.cache import WatchCache
from kube_actors.apiserver.request import User


class NodeAuthorizer(Authorizer):
    """An authorizer that allows what either the node rules for kubelets or RBAC allow."""

    def __init__(self, cache: WatchCache) -> None:
        super().__init__(cache)
        self.nodes = NodeRules(cache)

    def allows(self, user: User, asked: Attributes) -> bool:
        """Check whether the node rules or RBAC allow a request."""
        return self._refusal(user, asked) is None or super().allows(user, asked)

    def check(self, user: User, asked: Attributes) -> None:
        """Raise ``StatusError`` 403 with Kubernetes' message and the reason, unless allowed."""
        if not self.allows(user, asked):
            raise forbidden(user, asked, self.refusal(user, asked))

    async def authorize(
        self, user: User, asked: Attributes, catch_up: Callable[[], Awaitable[object]]
    ) -> None:
        """Raise ``StatusError`` 403 unless the request is allowed.

        A node may learn of a pod from one apiserver and request its secrets from another whose
        cache lags. So before a node is denied, ``catch_up`` is awaited to bring the cache up to
        date.
        """
        if self.allows(user, asked):
            return
        if user.node is not None:
            await catch_up()
        self.check(user, asked)

    def refusal(self, user: User, asked: Attributes) -> str:
        """Return the reason for denying a request, or "" if there is no specific reason."""
        absent = self.unresolved(user, asked.namespace)
        return "\n".join(filter(None, (self._refusal(user, asked), absent and f"RBAC: {absent}")))

    def _refusal(self, user: User, asked: Attributes) -> str | None:
        node = user.node
        if node is None:
            return ""
        if not node:
            return f'unknown node for user "{user.name}"'
        return self.nodes.refusal(node, asked)
