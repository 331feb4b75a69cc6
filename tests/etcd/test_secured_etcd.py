"""A real etcd behind TLS that asks for certificates and for a user, as the store's engine."""

import os
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import anyio
import pytest

from kube_actors.actor import ActorError, ActorSystem, Blob
from kube_actors.apiserver.auth import create_authority, issue_client, issue_server
from kube_actors.etcd import engine
from kube_actors.serialization import write_private
from kube_actors.store.messages import InvalidRequest, LeaseGrant, Put, Range, Txn, Watch
from tests.cluster.test_up import Up
from tests.etcd.real_etcd import RealEtcd, etcdctl, real_etcd

pytestmark = [pytest.mark.real_time, pytest.mark.system("etcd", "etcdctl")]

ROOT = "--user=root:secret"


@pytest.fixture(scope="module")
def pki(tmp_path_factory: pytest.TempPathFactory) -> Path:
    directory = tmp_path_factory.mktemp("pki")
    made: Any = {"now_s": time.time(), "entropy": os.urandom}
    authority = create_authority("somebody's etcd", **made)
    write_private(directory / "ca.crt", authority.certificate_pem)
    for name, pair in (
        ("server", issue_server(authority, "etcd", ["127.0.0.1"], **made)),
        ("client", issue_client(authority, "nobody", **made)),
    ):
        write_private(directory / f"{name}.crt", pair.certificate_pem)
        write_private(directory / f"{name}.key", pair.key_pem)
    return directory


@pytest.fixture(scope="module")
def secured(pki: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[RealEtcd]:
    """An etcd whose user kube may read everything and write what is an apiserver's."""
    with real_etcd(tmp_path_factory.mktemp("etcd"), pki) as running:
        for arguments in (
            ("user", "add", "root:secret"),
            ("user", "add", "kube:pw"),
            ("role", "add", "kube"),
            ("role", "grant-permission", "kube", "read", "", "--prefix=true"),
            ("role", "grant-permission", "kube", "readwrite", "/registry/", "--prefix=true"),
            ("role", "grant-permission", "kube", "readwrite", "/reservations/", "--prefix=true"),
            ("user", "grant-role", "kube", "kube"),
            ("auth", "enable"),
        ):
            done = etcdctl(running.url, *running.certificates, *arguments)
            assert done.returncode == 0, done.stderr
        yield running


def change_users(etcd: RealEtcd) -> None:
    """Make every token's revision an old one, and void those of kube."""
    done = etcdctl(
        *(etcd.url, *etcd.certificates, ROOT, "user", "passwd", "kube", "--interactive=false"),
        stdin="pw\n",
    )
    assert done.returncode == 0, done.stderr


async def _use(etcd: RealEtcd, pki: Path) -> None:
    files: Any = {
        "authority": pki / "ca.crt",
        "certificate": pki / "client.crt",
        "key": pki / "client.key",
    }
    key = b"/registry/a"
    async with ActorSystem() as system, system.client("client/test") as actor:
        store = engine(etcd.url, **files, user="kube", password="pw")(actor)
        lease = await store.lease(LeaseGrant(100))
        first = await store.txn(Txn((), (Put(key, Blob(b"1"), lease.id),)))
        assert await store.current_revision() == first.revision
        await anyio.to_thread.run_sync(change_users, etcd)
        async with store.watch(Watch(key, start_revision=first.revision)) as watched:
            await anext(watched)
            assert (await anext(watched)).events[0].kv.value == b"1"
        await anyio.to_thread.run_sync(change_users, etcd)
        assert (await store.txn(Txn((), (Put(key, Blob(b"2")),)))).succeeded
        with pytest.raises(InvalidRequest, match="permission denied"):
            await store.txn(Txn((), (Put(b"elsewhere", Blob(b"")),)))
        wrong = engine(etcd.url, **files, user="kube", password="no")(actor)
        with pytest.raises(ActorError, match="invalid user ID or password"):
            await wrong.range(Range(key))
        nobody = engine(etcd.url, **files)(actor)
        with pytest.raises(InvalidRequest, match="permission denied"):
            await nobody.range(Range(key))


@pytest.mark.parametrize("backend", ["asyncio", "trio"])
def test_the_engine_shows_its_certificate_and_its_password(
    secured: RealEtcd, pki: Path, backend: str
) -> None:
    anyio.run(_use, secured, pki, backend=backend)


@contextmanager
def up_on(etcd: RealEtcd, pki: Path, directory: Path, password: str) -> Iterator[Up]:
    (directory / "password").write_text(f"{password}\n")
    up = Up(
        directory,
        *("--nodes=1", "--runtime=simulated", f"--store=etcd={etcd.url}"),
        *(f"--store-cacert={pki / 'ca.crt'}", f"--store-cert={pki / 'client.crt'}"),
        *(f"--store-key={pki / 'client.key'}", "--store-user=kube"),
        f"--store-password-file={directory / 'password'}",
    )
    try:
        yield up
    finally:
        up.process.kill()
        up.process.wait()
        assert up.process.stdout is not None
        up.process.stdout.close()


def test_up_keeps_everything_in_an_etcd_that_asks_who_it_is(
    secured: RealEtcd, pki: Path, tmp_path: Path
) -> None:
    with up_on(secured, pki, tmp_path, "pw") as up:
        assert f"the store is etcd at {secured.url}" in up.ready().log
        asked = (secured.url, *secured.certificates, ROOT, "get", "/registry/", "--prefix")
        kept = etcdctl(*asked, "--keys-only").stdout
        assert "/registry/core/nodes/-/node-1" in kept.split()
        assert up.end() == 0, up.log


def test_up_says_that_the_etcd_does_not_know_it(
    secured: RealEtcd, pki: Path, tmp_path: Path
) -> None:
    with up_on(secured, pki, tmp_path, "wrong") as up:
        up.until("the store refuses this apiserver: authentication failed")
