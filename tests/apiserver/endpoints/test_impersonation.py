"""Impersonate- headers: what they mean, and that each part of an identity must be allowed."""

from typing import Any

import orjson
import pytest

from kube_actors.api import StatusError
from kube_actors.apiserver import create_app
from kube_actors.apiserver.endpoints.impersonation import impersonated
from kube_actors.apiserver.request import User
from tests.apiserver.endpoints.exchange import ADMIN, Exchange
from tests.apiserver.world import World, world

RBAC = "/apis/rbac.authorization.k8s.io/v1"
REVIEW = "/apis/authentication.k8s.io/v1/selfsubjectreviews"
Headers = list[tuple[bytes, bytes]]


def header(name: str, value: str) -> tuple[bytes, bytes]:
    return name.encode(), value.encode()


AS_JANE = header("impersonate-user", "jane")


@pytest.mark.parametrize(
    ("headers", "wanted"),
    [
        ([], None),
        ([header("impersonator", "x")], None),
        ([AS_JANE], User("jane")),
        ([header("impersonate-user", "a%20b ü")], User("a%20b ü")),
        (
            [AS_JANE, header("impersonate-group", "a"), header("impersonate-group", "b")],
            User("jane", ("a", "b")),
        ),
        ([AS_JANE, header("impersonate-uid", "7")], User("jane", (), "7")),
    ],
)
def test_headers_say_who_to_be(headers: Headers, wanted: User | None) -> None:
    assert impersonated(headers) == wanted


def test_keys_of_extra_are_percent_decoded_and_values_are_not() -> None:
    found = impersonated(
        [
            AS_JANE,
            header("impersonate-extra-acme.com%2fproject", "a%2fb"),
            header("impersonate-extra-acme.com%2fproject", "c"),
            header("impersonate-extra-100%", "d"),
            header("impersonate-extra-50%zz", "e"),
        ]
    )
    assert found is not None
    assert found.extra == (
        ("acme.com/project", ("a%2fb", "c")),
        ("100%", ("d",)),
        ("50%zz", ("e",)),
    )


@pytest.mark.parametrize(
    ("headers", "why"),
    [
        ([header("impersonate-group", "a")], "impersonate-group without impersonating a user"),
        ([header("impersonate-uid", "a")], "without impersonating a user name"),
        ([header("impersonate-extra-a", "b")], "without impersonating a user name"),
        ([header("impersonate-user", "")], "without impersonating a user name"),
        ([AS_JANE, (b"impersonate-group", b"\xff")], "impersonate-group is not UTF-8"),
        ([AS_JANE, (b"impersonate-extra-%ff", b"x")], "is not UTF-8"),
        ([AS_JANE, header("impersonate-extra-", "x")], "unknown impersonation header"),
        ([AS_JANE, header("impersonate-everybody", "x")], "unknown impersonation header"),
    ],
)
def test_what_is_not_understood_is_refused(headers: Headers, why: str) -> None:
    with pytest.raises(StatusError, match=why) as caught:
        impersonated(headers)
    assert caught.value.code == 400


async def who_am_i(
    w: World, *headers: tuple[bytes, bytes], by: Any = ADMIN
) -> tuple[int, dict[str, Any]]:
    """Ask the API who it takes the sender for."""
    exchange = Exchange(
        "POST",
        REVIEW,
        b"{}",
        headers=list(headers),
        extensions={"kube_actors.client_certificate": by},
    )
    done = await exchange.run(create_app(w.server))
    body = orjson.loads(done.body)
    return done.status, body["status"]["userInfo"] if done.status == 201 else body


@pytest.mark.anyio
@pytest.mark.parametrize(
    ("name", "given", "groups"),
    [
        ("jane", (), ["system:authenticated"]),
        ("jane", ("a",), ["a", "system:authenticated"]),
        ("jane", ("system:authenticated",), ["system:authenticated"]),
        (
            "system:serviceaccount:default:robot",
            (),
            [
                "system:serviceaccounts",
                "system:serviceaccounts:default",
                "system:authenticated",
            ],
        ),
        ("system:serviceaccount:default:robot", ("a",), ["a", "system:authenticated"]),
        ("system:serviceaccount:no", (), ["system:authenticated"]),
    ],
)
async def test_the_groups_that_a_user_is_in_anyway_are_added(
    name: str, given: tuple[str, ...], groups: list[str]
) -> None:
    async with world() as w:
        asked = [header("impersonate-group", each) for each in given]
        status, found = await who_am_i(w, header("impersonate-user", name), *asked)
        assert (status, found["groups"]) == (201, groups)


@pytest.mark.anyio
async def test_nobody_may_still_be_nobody() -> None:
    async with world() as w:
        status, found = await who_am_i(w, header("impersonate-user", "system:anonymous"))
        assert status == 403
        assert 'User "system:anonymous" cannot create' in found["message"]


@pytest.mark.anyio
async def test_every_part_of_the_identity_must_be_allowed() -> None:
    async with world() as w:
        operator = {"common_name": "operator", "organizations": ()}
        robot = header("impersonate-user", "system:serviceaccount:default:robot")
        asked = {
            "users": (AS_JANE, "", "jane", 'cannot impersonate resource "users"'),
            "groups": (header("impersonate-group", "devs"), "", "devs", 'resource "groups"'),
            "userextras/acme.com/project": (
                header("impersonate-extra-acme.com%2Fproject".lower(), "x"),
                "authentication.k8s.io",
                "x",
                'resource "userextras/acme.com/project"',
            ),
            "uids": (
                header("impersonate-uid", "7"),
                "authentication.k8s.io",
                "7",
                'resource "uids" in API group "authentication.k8s.io"',
            ),
        }
        everything = [each[0] for each in asked.values()]
        rules: list[dict[str, Any]] = []
        path = f"{RBAC}/clusterroles"
        await w.ok("POST", path, {"metadata": {"name": "as"}, "rules": []})
        subject = {"kind": "User", "apiGroup": "rbac.authorization.k8s.io", "name": "operator"}
        reference = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "as"}
        binding = {"metadata": {"name": "as"}, "roleRef": reference, "subjects": [subject]}
        await w.ok("POST", f"{RBAC}/clusterrolebindings", binding)
        for resource, (_, group, name, why) in asked.items():
            status, body = await who_am_i(w, *everything, by=operator)
            assert (status, why in body["message"]) == (403, True), (resource, body)
            rule = {"apiGroups": [group], "resources": [resource], "resourceNames": [name]}
            rules.append({**rule, "verbs": ["impersonate"]})
            await w.ok("PUT", f"{path}/as", {"metadata": {"name": "as"}, "rules": rules})
        status, found = await who_am_i(w, *everything, by=operator)
        assert status == 201
        assert found == {
            "username": "jane",
            "uid": "7",
            "groups": ["devs", "system:authenticated"],
            "extra": {"acme.com/project": ["x"]},
        }
        # A service account is asked for as such, in its namespace.
        status, body = await who_am_i(w, robot, by=operator)
        text = 'serviceaccounts "robot" is forbidden: User "operator" cannot impersonate'
        assert (status, text in body["message"]) == (403, True)
        assert body["message"].endswith('in the namespace "default"')
