"""The client of a user's controller, which in an embedded cluster has only the controller's role.

The role travels with each request as ``grants``, and the API server's RBAC enforces it. Stored
roles would need their namespaces to exist, would show up in the user's lists and snapshots, and
would be lost in a reset between tests.
"""

from collections.abc import Iterable
from copy import copy

import orjson

from kube_actors.client import Client, FailureLog
from kube_actors.controllers.custom.role import Grant, election_grants


def own_client(client: Client, name: str, lease: str, failures: FailureLog) -> Client:
    """Return a copy of ``client`` for the controller ``name``, which reports to ``failures``.

    An embedded cluster's administrator becomes the controller's service account, which at first may
    only elect a leader. Any other user stays who it is. Neither can act as another user.
    """
    transport, namespace = copy(client.transport), client.namespace
    if not transport.has_fixed_user and "system:masters" in transport.groups:
        groups = ("system:serviceaccounts", f"system:serviceaccounts:{namespace}")
        transport = transport.acting_as(f"system:serviceaccount:{namespace}:{name}", groups)
        transport.grants = _encoded(election_grants(namespace, lease))
    transport.has_fixed_user = True  # As in production, where credentials decide.
    own = Client(client.actor, (), kinds=client.kinds, transport=transport, namespace=namespace)
    own.logging_warnings()
    transport.user_agent, transport.failures = name, failures
    return own


def grant(client: Client, grants: Iterable[Grant]) -> None:
    """Give more rights to a client from ``own_client``, if it acts under the controller's role."""
    transport = client.transport
    if transport.grants:
        transport.grants = tuple(dict.fromkeys((*transport.grants, *_encoded(grants))))


def _encoded(grants: Iterable[Grant]) -> tuple[tuple[str, str], ...]:
    return tuple((each.namespace, orjson.dumps(each.rule).decode()) for each in grants)
