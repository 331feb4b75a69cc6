"""Union of the node authorizer and RBAC: a request is allowed if either allows it."""

from collections.abc import Awaitable, Callable

from kube_actors.apiserver.auth.authorization import Attributes, Authorizer, forbidden
from kube_actors.apiserver.auth.node.rules import NodeRules
from kube_actors.apiserver.cache import WatchCache
from kube_actors.apiserver.request import User


class NodeAuthorizer(Authorizer):
    """An authorizer that allows what either the node rules for kubelets or RBAC allow."""

    def __init__(self, cache: WatchCache, *, has_node_rules: bool = True) -> None:
        super().__init__(cache)
        self.nodes = NodeRules(cache)
        self._has_node_rules = has_node_rules

    def allows(self, user: User, attributes: Attributes) -> bool:
        """Check whether the node rules or RBAC allow a request."""
        return self._refusal(user, attributes) is None or super().allows(user, attributes)

    def check(self, user: User, attributes: Attributes) -> None:
        """Raise ``StatusError`` 403 with Kubernetes' message and the reason, unless allowed."""
        if not self.allows(user, attributes):
            raise forbidden(user, attributes, self.refusal(user, attributes))

    async def authorize(
        self, user: User, attributes: Attributes, catch_up: Callable[[], Awaitable[object]]
    ) -> None:
        """Raise ``StatusError`` 403 unless the request is allowed.

        A node may learn of a pod from one apiserver and request its secrets from another whose
        cache lags. So before a node is denied, ``catch_up`` is awaited to bring the cache up to
        date.
        """
        if self.allows(user, attributes):
            return
        if user.node is not None:
            await catch_up()
        self.check(user, attributes)

    def refusal(self, user: User, attributes: Attributes) -> str:
        """Return the reason for denying a request, or "" if there is no specific reason."""
        reasons = {
            "node": self._refusal(user, attributes),
            "rbac: RBAC": self.unresolved(user, attributes.namespace),
        }
        return "\n".join(f"{source}: {text}" for source, text in reasons.items() if text)

    def _refusal(self, user: User, attributes: Attributes) -> str | None:
        node = user.node if self._has_node_rules else None
        if node is None:
            return ""
        if not node:
            return f'unknown node for user "{user.name}"'
        return self.nodes.refusal(node, attributes)
