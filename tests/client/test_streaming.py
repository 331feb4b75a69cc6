"""A program's HTTP through a proxy, by channels and by a kubeconfig; archives of a lying pod."""

import io
import os
import tarfile
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest

from kube_actors import Cluster
from kube_actors.api import StatusError
from kube_actors.client import Client
from kube_actors.client.remote import connect
from kube_actors.client.streaming.archives import unpack
from tests.node.real.archives import tar

pytestmark = pytest.mark.both_loops

MIRROR = """
import http.server, os

class Mirror(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        said = self.rfile.read(int(self.headers["content-length"])).decode()
        who = self.headers["x-a"], self.headers["authorization"]
        text = f"{self.command} {self.path} {said} {who}".encode()
        self.send_response(int(self.headers["x-status"] or 200))
        for name, value in ("X-B", "b"), ("Upgrade", "h2c"), ("Connection", "upgrade"):
            self.send_header(name, value)
        self.send_header("Content-Length", str(len(text) + (self.path == "/short")))
        self.end_headers()
        self.wfile.write(text)

    do_POST = do_GET

print("one\\ntwo", flush=True)
http.server.HTTPServer((os.environ["POD_IP"], 8080), Mirror).serve_forever()
"""
CONTAINER = {
    "name": "c",
    "image": "any",
    "ports": [{"containerPort": 8080}],
    "readinessProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 1},
}


@asynccontextmanager
async def mirror(way: str, directory: Path, program: str = MIRROR) -> AsyncIterator[Client]:
    async with Cluster(1, 1) as cluster:
        await cluster.client.wait_for("serviceaccount/default", "create", timeout_s=120)
        container = CONTAINER | {"command": ["python", "-c", program]}
        spec = {"containers": [container], "terminationGracePeriodSeconds": 0}
        await cluster.client.apply(
            {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "proxy"}, "spec": spec}
        )
        await cluster.wait_for("pod/proxy", "Ready", timeout_s=120)
        if way == "channel":
            yield cluster.client
            return
        async with connect(cluster.write_kubeconfig(directory / "config")) as client:
            yield client


async def ask(client: Client, *where: str, **options: Any) -> tuple[int, str]:
    async with client.proxy(*where, **options) as response:
        assert ("x-b", "b") in response.headers or where[0].startswith("node")
        return response.status, (await response.read()).decode()


@pytest.mark.system
@pytest.mark.anyio
@pytest.mark.real_time
@pytest.mark.parametrize("way", ["channel", "kubeconfig"])
async def test_http_reaches_a_pod_and_its_log_is_followed(way: str, tmp_path: Path) -> None:
    async with mirror(way, tmp_path) as client:
        headers = {"X-A": "a", "Authorization": "Bearer secret", "X-Status": "302"}
        assert await ask(
            client, "pod/proxy", "/a%20b%3F?watch=1&c=", method="post", headers=headers, body=b"hi"
        ) == (302, "POST /a%20b%3F?watch=1&c= hi ('a', None)")
        assert await ask(client, "node/node-1", "healthz") == (200, "ok")
        for where, why in (
            (("pod/proxy", "/short"), "was interrupted"),
            (("pod/proxy:1",), "refused"),
            (("service/none:80",), "not found"),
        ):
            with pytest.raises(StatusError, match=why):
                await ask(client, *where)
        for target in ("proxy", "secret/a"):
            with pytest.raises(ValueError, match="a target must be pod/name"):
                await ask(client, target)
        async with client.pod("proxy").follow_logs(limit_bytes=6) as log:
            assert b"".join([each async for each in log]) == b"one\ntw"
        if way == "channel":
            assert (await ask(client, "pod/proxy", headers={"x-status": "404"}))[0] == 404
            with pytest.raises(StatusError, match="upgrades require HTTP"):
                await ask(client, "pod/proxy", headers={"x-status": "101", "upgrade": "h2c"})
            with pytest.raises(StatusError, match="pods/proxy"):
                await ask(client.acting_as("ann", ()), "pod/proxy")


@pytest.mark.parametrize(
    "entry",
    [
        ("a/../../out", b"x"),
        ("/out", b"x"),
        ("other", b"x"),
        ("a/link", "/etc"),
        ("a/hard", {"type": tarfile.LNKTYPE, "linkname": "/etc/passwd"}),
        ("a/hard", {"type": tarfile.LNKTYPE, "linkname": "a/../../secret"}),
        ("a/device", {"type": tarfile.CHRTYPE}),
    ],
)
def test_nothing_is_written_of_an_archive_with_more_than_was_asked_for(
    entry: tuple[str, Any], tmp_path: Path
) -> None:
    archive = tar(("a", {"type": tarfile.DIRTYPE}), ("a/good", b"x"), entry)
    with pytest.raises(ValueError, match="pod"):
        unpack(io.BytesIO(archive), "a", tmp_path / "a")
    assert not list(tmp_path.iterdir())


def header(**fields: Any) -> bytes:
    member = tarfile.TarInfo("a")
    for name, value in fields.items():
        setattr(member, name, value)
    return member.tobuf(tarfile.GNU_FORMAT)


BROKEN = {
    "nothing": b"",
    "junk": b"junk" * 200,
    "cut": tar(("a", bytes(5000)))[:2000],
    "empty": bytes(10240),
    "junk later": header(type=tarfile.DIRTYPE) + b"junk" * 128 + tar(("a/b", b"x")),
    "names without end": header(type=tarfile.GNUTYPE_LONGNAME) * 2000 + tar(("a", b"x")),
    "a circle": header(type=tarfile.DIRTYPE) + header(size=-512) + bytes(1024),
}


@pytest.mark.parametrize("archive", BROKEN.values(), ids=list(BROKEN))
def test_what_is_no_archive_is_said_to_be_none(archive: bytes, tmp_path: Path) -> None:
    with pytest.raises(ValueError, match="not a valid archive"):
        unpack(io.BytesIO(archive), "a", tmp_path / "a")
    assert not list(tmp_path.iterdir())


def test_a_pod_that_calls_its_file_a_directory_gets_no_further(tmp_path: Path) -> None:
    archive = tar(("a", {"type": tarfile.DIRTYPE}), ("a/.profile", b"x"))
    unpack(io.BytesIO(archive), "a", tmp_path)
    assert sorted(tmp_path.rglob("*")) == [tmp_path / "a", tmp_path / "a/.profile"]


@pytest.mark.parametrize("name", ["a/link/x", "a/link/deep/x", "a/fifo"])
def test_what_is_there_and_is_no_file_is_left_alone(name: str, tmp_path: Path) -> None:
    (tmp_path / "a").mkdir()
    (tmp_path / "out/deep").mkdir(parents=True)
    (tmp_path / "a/link").symlink_to(tmp_path / "out")
    os.mkfifo(tmp_path / "a/fifo")
    archive = tar(("a", {"type": tarfile.DIRTYPE}), ("a/good", b"x"), (name, b"x"))
    with pytest.raises(FileExistsError):
        unpack(io.BytesIO(archive), "a", tmp_path)
    assert not any(each.is_file() for each in tmp_path.rglob("*"))


def test_a_file_is_not_lost_to_a_link_to_itself(tmp_path: Path) -> None:
    (tmp_path / "a").write_text("old")
    with pytest.raises(ValueError, match="pod"):
        unpack(io.BytesIO(tar(("a", {"type": tarfile.LNKTYPE, "linkname": "a"}))), "a", tmp_path)
    assert (tmp_path / "a").read_text() == "old"


def test_a_pod_gives_no_program_the_rights_of_who_copies_it(tmp_path: Path) -> None:
    unpack(io.BytesIO(header(mode=0o6700) + bytes(1024)), "a", tmp_path)
    assert (tmp_path / "a").stat().st_mode & 0o7777 == 0o700
