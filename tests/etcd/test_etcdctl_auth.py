"""Users and roles by a real etcdctl: over a Unix socket by password, over TLS by certificate."""

import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from tests.cluster.test_up import invoke
from tests.etcd.test_etcdctl import Ctl, ctl, lines, local, run

__all__ = ["ctl", "local", "run"]
pytestmark = [pytest.mark.real_time, pytest.mark.system("etcd", "etcdctl")]

DENIED = "etcdserver: permission denied"
ROOT = "--user=root:secret"
ANN = "--user=ann:pw"


@pytest.mark.system("etcdctl3.5")
@pytest.mark.usefixtures("etcdctl_3_5")
def test_users_and_roles_are_kept_by_every_verb(local: Ctl) -> None:
    assert "Authentication Status: false" in local("auth", "status")
    assert local.refused("auth", "enable") == "etcdserver: root user does not exist"
    assert local("user", "add", "bob:pw") == "User bob created\n"
    assert local.refused("user", "add", "bob:x") == "etcdserver: user name already exists"
    assert "Role some created" in local("role", "add", "some")
    assert "Role some updated" in local("role", "grant-permission", "some", "read", "a")
    local("role", "grant-permission", "some", "readwrite", "own/", "--prefix=true")
    assert "Role some is granted to user bob" in local("user", "grant-role", "bob", "some")
    assert local("user", "list").split() == ["bob"]
    assert local("role", "list").split() == ["some"]
    assert "Roles: some" in local("user", "get", "bob")
    assert "[own/, own0) (prefix own/)" in local("role", "get", "some")
    password = local("user", "passwd", "bob", "--interactive=false", stdin="new\n")
    assert password == "Password updated\n"
    assert "is revoked" in local("role", "revoke-permission", "some", "a")
    assert "is revoked" in local("user", "revoke-role", "bob", "some")
    assert "Role some deleted" in local("role", "delete", "some")
    assert "User bob deleted" in local("user", "delete", "bob")


def test_who_gives_his_password_may_do_what_his_roles_may(
    local: Ctl, run: Callable[..., Any]
) -> None:
    local("user", "add", "root:secret")
    local("user", "add", "ann", "--new-user-password=pw")
    local("role", "add", "reader")
    local("role", "grant-permission", "reader", "read", "a")
    local("role", "grant-permission", "reader", "readwrite", "own/", "--prefix=true")
    local("user", "grant-role", "ann", "reader")
    local("put", "a", "1")
    # etcdctl gives the root its role by itself.
    assert "Authentication Enabled" in local("auth", "enable")
    try:
        assert local.refused("get", "a") == "etcdserver: user name is empty"
        assert "invalid user ID or password" in local.refused("get", "a", "--user=ann:no")
        assert local("get", "a", ANN) == "a\n1\n"
        assert local.refused("put", "a", "2", ANN) == DENIED
        assert local("put", "own/x", "2", ANN) == "OK\n"
        assert local.refused("txn", ANN, stdin="\nput own/y 1\n\nput z 1\n\n") == DENIED
        watching = run(local.follow("watch", "own/", "--prefix", "--rev=1", ANN))
        assert lines(watching, 3) == ["PUT", "own/x", "2"]
        assert "permission denied" in local.run("watch", "b", ANN).stderr
        assert "permission denied" in local.run("defrag", ANN).stderr
        assert "permission denied" in local.run("snapshot", "save", "/dev/null", ANN).stderr
        assert local.refused("compaction", "1", ANN) == DENIED
        assert local.refused("user", "delete", "root", ROOT) == (
            "etcdserver: invalid auth management"
        )
    finally:
        assert "Authentication Disabled" in local("auth", "disable", ROOT)
    assert local("get", "a") == "a\n1\n"


def test_a_certificate_says_who_its_bearer_is(ctl: Ctl, tmp_path: Path) -> None:
    directory = Path(ctl.certificates[0].removeprefix("--cacert=")).parent
    issued = invoke("pki", "issue", str(directory), "--etcd", "ann", cwd=tmp_path)
    assert issued.returncode == 0, issued.stderr
    pair = (f"--cert={directory}/etcd-ann.crt", f"--key={directory}/etcd-ann.key")
    ann = Ctl(ctl.endpoints, (ctl.certificates[0], *pair))
    ann("put", "anns", "1")
    ctl("user", "add", "root", "--no-password")
    ctl("user", "add", "ann", "--no-password")
    ctl("role", "add", "reader")
    ctl("role", "grant-permission", "reader", "read", "anns")
    ctl("user", "grant-role", "ann", "reader")
    ctl("auth", "enable")
    try:
        for member in (1, 2, 3):
            assert ann("get", "anns", member=member) == "anns\n1\n"
            assert ann.refused("put", "anns", "2", member=member) == DENIED
        assert ann.refused("user", "list") == DENIED
        done: subprocess.CompletedProcess[str] = ann.run("get", "anns", "--user=ann:pw")
        assert "password was given for no password user" in done.stderr
        ctl("put", "anns", "2")
    finally:
        ctl("auth", "disable")
