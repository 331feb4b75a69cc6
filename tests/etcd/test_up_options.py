"""``kube-actors up --etcd-listen`` and ``--store``: what is refused, and that they go together."""

import socket
from pathlib import Path

import pytest
from click.testing import CliRunner

from kube_actors.cli.command import main
from tests.cluster.test_up import Up, invoke
from tests.etcd.real_etcd import RealEtcd, etcdctl

OPEN = "--etcd-insecure-admit-every-local-process"


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        (("--etcd-listen", "here"), "--etcd-listen takes https://HOST:PORT or unix:PATH"),
        (("--etcd-listen", "ftp://127.0.0.1:1"), "--etcd-listen takes https://HOST:PORT"),
        (("--etcd-listen", "unix:"), "--etcd-listen takes https://HOST:PORT"),
        (("--etcd-listen", "127.0.0.1:66000"), "--etcd-listen takes https://HOST:PORT"),
        (
            ("--etcd-listen", "127.0.0.1:2379"),
            "would let every process of this machine, pods too, read and write everything: use "
            "unix:PATH or https://127.0.0.1:2379, "
            "or pass --etcd-insecure-admit-every-local-process",
        ),
        (
            ("--etcd-listen", "unix:a", "--etcd-allow-subject", "x"),
            "--etcd-allow-subject names certificates",
        ),
        (("--etcd-listen", "127.0.0.1:65534", OPEN, "--nodes", "0"), "there is none after 65535"),
        (
            ("--etcd-listen", "0.0.0.0:2379", OPEN),
            "is for this machine only: use https://0.0.0.0:2379",
        ),
        (("--store", "http://127.0.0.1:1"), "--store takes etcd=http://HOST:PORT"),
        (
            ("--store", "etcd=127.0.0.1:1"),
            "an etcd URL must be http://HOST:PORT or https://HOST:PORT",
        ),
        (("--store", "etcd=http://h:1/path"), "an etcd URL must be http://HOST:PORT"),
        (
            ("--store", "etcd=http://127.0.0.1:1", "--store-cert", __file__),
            "a client certificate and its key must be given together",
        ),
        (
            ("--store", "etcd=http://127.0.0.1:1", "--store-cacert", __file__),
            "certificates require an https URL",
        ),
        (
            ("--store", "etcd=https://127.0.0.1:1", "--store-cacert", __file__),
            f"cannot use {__file__}",
        ),
        (
            ("--etcd-listen", "unix:a", "--store", "etcd=http://127.0.0.1:1"),
            "--etcd-listen serves the embedded store",
        ),
    ],
)
def test_what_cannot_be_is_refused_in_one_line(
    arguments: tuple[str, ...], said: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    done = CliRunner().invoke(main, ["up", "--listen", "127.0.0.1:0", *arguments])
    assert done.exit_code == 2 or done.exit_code == 1
    assert said in done.output
    assert done.output.count("\n") == 1
    assert done.output.startswith("error: ")


@pytest.mark.system
@pytest.mark.real_time
def test_a_port_that_is_taken_is_named(tmp_path: Path) -> None:
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        port = taken.getsockname()[1]
        done = invoke(
            *("up", "--masters", "1", "--nodes", "0", "--listen", "127.0.0.1:0"),
            *("--etcd-listen", f"127.0.0.1:{port}", OPEN, "--log-level", "error"),
            cwd=tmp_path,
        )
    assert done.returncode == 1
    assert done.stderr.startswith(f"error: cannot serve etcd at http://127.0.0.1:{port}: ")
    assert done.stderr.count("\n") == 1


@pytest.mark.system("etcd", "etcdctl")
@pytest.mark.real_time
def test_up_keeps_everything_in_an_etcd(etcd: RealEtcd, tmp_path: Path) -> None:
    assert etcdctl(etcd.url, "del", "", "--from-key").returncode == 0
    up = Up(tmp_path, "--nodes", "1", "--runtime", "simulated", "--store", f"etcd={etcd.url}")
    try:
        assert f"the store is etcd at {etcd.url}" in up.ready().log
        kept = etcdctl(etcd.url, "get", "/registry/", "--prefix", "--keys-only").stdout
        assert "/registry/core/nodes/-/node-1" in kept.split()
        assert up.end() == 0, up.log
    finally:
        up.process.kill()
        up.process.wait()
        assert up.process.stdout is not None
        up.process.stdout.close()
