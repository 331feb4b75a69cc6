"""Constrained impersonation needs a permission for the identity, and one for the request."""

import pytest

from kube_actors.api import StatusError
from kube_actors.apiserver.auth import Attributes, impersonate
from kube_actors.apiserver.request import User
from tests.apiserver.auth.test_access import RBAC, binding
from tests.apiserver.world import world

AGENT = User(
    "system:serviceaccount:default:agent",
    (),
    extra=(("authentication.kubernetes.io/node-name", ("own",)),),
)
ACCOUNT = "system:serviceaccount:shop:web"


@pytest.mark.anyio
@pytest.mark.parametrize(
    ("mode", "resources", "wanted", "groups"),
    [
        ("user-info", "users", User("ann", ()), ()),
        ("user-info", "users", User("ann", ("dev",)), None),
        ("user-info", "users groups", User("ann", ("dev",)), ("dev",)),
        ("user-info", "*", User("ann", ("system:masters",)), None),
        ("user-info", "*", User("ann", (), extra=(("a.io/b", ("c",)),)), ()),
        ("user-info", "*", User("ann", (), extra=(("scopes", ("c",)),)), None),
        ("user-info", "*", User(ACCOUNT, ()), None),
        ("user-info", "*", User("system:node:own", ()), None),
        (
            "serviceaccount",
            "serviceaccounts",
            User(ACCOUNT, ()),
            ("system:serviceaccounts", "system:serviceaccounts:shop"),
        ),
        ("serviceaccount", "*", User(ACCOUNT, ("dev",)), None),
        ("arbitrary-node", "nodes", User("system:node:other", ()), ("system:nodes",)),
        ("arbitrary-node", "*", User("system:node:other", ("dev",)), None),
        ("associated-node", "nodes", User("system:node:own", ()), ("system:nodes",)),
        ("associated-node", "nodes", User("system:node:other", ()), None),
    ],
)
async def test_a_mode_allows_only_its_identities_and_only_the_granted_requests(
    mode, resources, wanted, groups
):
    identity = {"apiGroups": ["authentication.k8s.io"], "resources": resources.split()}
    rules = [
        identity | {"verbs": [f"impersonate:{mode}"]},
        {"apiGroups": [""], "resources": ["pods"], "verbs": [f"impersonate-on:{mode}:list"]},
    ]
    async with world() as w:
        await w.ok("POST", f"{RBAC}/clusterroles", {"metadata": {"name": "a"}, "rules": rules})
        await w.ok("POST", f"{RBAC}/clusterrolebindings", binding("a", AGENT.name, "ClusterRole"))

        def groups_for(verb, resource):
            request = Attributes(verb, "", resource)
            try:
                return impersonate(w.server.authorizer, AGENT, wanted, request).groups[:-1]
            except StatusError:
                return None

        assert groups_for("list", "pods") == groups
        assert groups_for("delete", "pods") is groups_for("list", "secrets") is None
