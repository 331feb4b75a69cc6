"""Pull secrets in the forms that the kubelet's keyring accepts."""

from base64 import b64encode

import orjson
import pytest

from kube_actors.node.images import logins_for

AUTH = {"auth": "YW5uOnB3MQ=="}


def secret(auths, type_="kubernetes.io/dockerconfigjson"):
    legacy = type_.endswith("dockercfg")
    data = b64encode(orjson.dumps(auths if legacy else {"auths": auths})).decode()
    return {"type": type_, "data": {".dockercfg" if legacy else ".dockerconfigjson": data}}


@pytest.mark.parametrize(
    ("key", "image", "matches"),
    [
        ("https://r.io/v2/", "r.io/app", True),
        ("http://r.io/v1/team", "r.io/team/app", True),
        ("r.io/", "r.io/app:1", True),
        ("r.io/v2", "r.io/app", False),
        ("r.io/app:1", "r.io/app:1", False),
        ("app*.r.*:5000", "app1.r.io:5000/app", True),
        ("*.r.*", "a.r.io:5000/app", False),
        ("r.io:*", "r.io:5000/app", False),
        ("[::1]:5000", "[::1]:5000/app", True),
        ("docker.io/library", "nginx", True),
        ("https://index.docker.io/v2/", "team/app", True),
        ("https://index.docker.io/v1/", "index.docker.io/team/app", True),
        ("https://index.docker.io/v1/", "localhost/app", False),
        ("https://index.docker.io/v1/", "r.io/app", False),
    ],
)
@pytest.mark.parametrize("type_", ["kubernetes.io/dockerconfigjson", "kubernetes.io/dockercfg"])
def test_a_key_matches_by_host_port_and_path(key, image, matches, type_):
    assert logins_for(image, [secret({key: AUTH}, type_)]) == (("ann:pw1",) if matches else ())


@pytest.mark.parametrize(
    ("entry", "logins"),
    [
        ({"auth": "YW5uOnB3MQ"}, ("ann:pw1",)),
        ({"auth": "YW5uOn\nB3MQ==\n"}, ("ann:pw1",)),
        (AUTH | {"username": "bob", "password": "x"}, ("ann:pw1",)),
        ({"auth": "", "Username": "bob", "Password": "a:b"}, ("bob:a:b",)),
        ({"username": "bob"}, ("bob:",)),
        ({"auth": "YW5u"}, ()),
        ({}, ()),
    ],
)
def test_an_entry_is_read_whatever_stands_before_it(entry, logins):
    auths = {"a.io": {}, "b.io": None, "c.io": {"auth": "a"}, "r.io": entry}
    assert logins_for("r.io/app", [secret(auths)]) == logins


def test_the_most_specific_key_comes_first_and_then_the_order_of_secrets():
    users = [("*.io", "glob"), ("r.io", "a"), ("r.io", "z"), ("r.io/team", "path"), ("r.io", "a")]
    secrets = [secret({key: {"username": user}}) for key, user in users]
    assert logins_for("r.io/team/app", secrets) == ("path:", "a:", "z:", "glob:")


def test_a_secret_of_another_type_has_no_credentials():
    assert logins_for("r.io/app", [secret({"r.io": AUTH}, "Opaque")]) == ()
