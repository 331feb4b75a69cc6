"""The store without Kubernetes, on real sockets: ``StoreServer`` and ``store serve``."""

import signal
import socket
import ssl
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any

import anyio
import pytest
from click.testing import CliRunner

from kube_actors.cli.command import main
from kube_actors.cluster import DataDirectoryError, InvalidConfig, NotReady
from kube_actors.cluster.etcd import StoreServer
from kube_actors.net.grpc.sniffing import sniff
from kube_actors.store import Range
from tests.etcd.json_client import JsonClient, b64
from tests.etcd.real_etcd import PATIENT, etcdctl
from tests.etcd.wires import pipe
from tests.support.programs import ETCDCTL

pytestmark = pytest.mark.real_time

OPEN = "--etcd-insecure-admit-every-local-process"


def client_of(url: str, **tls: Any) -> JsonClient:
    if url.startswith("unix://"):
        return JsonClient(partial(anyio.connect_unix, url.removeprefix("unix://")))
    return JsonClient(partial(anyio.connect_tcp, "127.0.0.1", int(url.rpartition(":")[2]), **tls))


@pytest.mark.anyio
@pytest.mark.parametrize(
    ("pieces", "http2"),
    [([b"P", b"R", b"I * HTTP/2.0"], True), ([b"P", b"OST /"], False), ([b"G"], False)],
)
async def test_the_protocol_is_found_however_the_first_bytes_arrive(
    pieces: list[bytes], http2: bool
) -> None:
    near, far = pipe()
    async with near, far:
        for piece in pieces:
            await near.send(piece)
        found, replayed = await sniff(far)
        assert (found, await replayed.receive()) == (http2, b"".join(pieces))


@pytest.mark.anyio
async def test_each_member_has_an_endpoint_and_lists_all_of_them() -> None:
    async with StoreServer(3) as server:
        for number, url in enumerate(server.endpoints, 1):
            listed = await client_of(url).ok("cluster/member/list", linearizable=True)
            assert listed["header"]["member_id"] == str(number)
            assert [one["clientURLs"] for one in listed["members"]] == [
                [each] for each in server.endpoints
            ]
        await client_of(server.endpoints[2]).ok("kv/put", key=b64("a"), value=b64("b"))
        assert (await server.store.range(Range(b"a"))).kvs[0].value == b"b"
    assert not await anyio.Path(server.endpoints[0].removeprefix("unix://")).parent.exists()


@pytest.mark.system("etcd", "etcdctl")
@pytest.mark.anyio
async def test_one_tls_port_serves_grpc_and_json_to_clients_with_a_certificate() -> None:
    async with StoreServer(listen="https://127.0.0.1:0") as server:
        (url,), files = server.endpoints, server.certificates
        pair = files / "etcd-root.crt", files / "etcd-root.key"
        flags = f"--cacert={files / 'ca.crt'}", f"--cert={pair[0]}", f"--key={pair[1]}"
        done = await anyio.to_thread.run_sync(etcdctl, url, *flags, "put", "a", "b")
        assert done.returncode == 0, done.stderr
        context = ssl.create_default_context(cafile=files / "ca.crt")
        context.set_alpn_protocols(["h2", "http/1.1"])
        client = client_of(url, ssl_context=context, tls_standard_compatible=False)
        with pytest.raises((OSError, anyio.EndOfStream, anyio.BrokenResourceError)):
            await client.request("GET", "/version")
        context.load_cert_chain(*pair)
        async with await client.dial() as stream:
            assert stream.extra(anyio.streams.tls.TLSAttribute.alpn_protocol) == "http/1.1"
        assert (await client.ok("kv/range", key=b64("a")))["kvs"][0]["value"] == b64("b")
        # With authentication on, the certificate of root is no substitute for a token.
        await client.ok("auth/user/add", name="root", password="secret")
        await client.ok("auth/role/add", name="root")
        await client.ok("auth/user/grant", user="root", role="root")
        await client.ok("auth/enable")
        assert (await client.post("kv/range", {"key": b64("a")}))[0] == 400


@pytest.mark.anyio
async def test_a_directory_that_cannot_be_served_says_why(tmp_path: Path) -> None:
    options: Any = {"data_dir": tmp_path, "listen": "127.0.0.1:0", "insecure": True}
    async with StoreServer(**options) as server:
        await client_of(server.endpoints[0]).ok("kv/put", key=b64("a"))
        with pytest.raises(DataDirectoryError, match="in use"):
            await StoreServer(**options).start()
    with pytest.raises(DataDirectoryError, match="start it with 1"):
        await StoreServer(3, **options).start()
    async for path in anyio.Path(tmp_path, "store", "1").iterdir():
        await path.write_bytes(b"damaged" * 100)
    with pytest.raises(NotReady, match="the store did not start: store/1: "):
        await StoreServer(**options).start()


@pytest.mark.anyio
async def test_a_damaged_minority_is_reported_and_not_offered(tmp_path: Path) -> None:
    options: Any = {"data_dir": tmp_path, "listen": "127.0.0.1:0", "insecure": True}
    async with StoreServer(3, **options) as server:
        await client_of(server.endpoints[0]).ok("kv/put", key=b64("a"))
    async for path in anyio.Path(tmp_path, "store", "1").iterdir():
        await path.write_bytes(b"damaged" * 100)
    async with StoreServer(**options) as server:
        assert [problem.split(": ")[0] for problem in server.problems] == ["store/1"]
        assert len(server.endpoints) == 2
        assert (await client_of(server.endpoints[0]).ok("kv/range", key=b64("a")))["count"] == "1"


def test_plain_tcp_needs_the_opt_in_from_python_too() -> None:
    with pytest.raises(InvalidConfig, match="or pass insecure=True"):
        StoreServer(listen="127.0.0.1:2379")


@pytest.mark.parametrize(
    ("arguments", "text"),
    [
        (("--members", "2"), "members takes 1, 3 or 5, not 2"),
        (("--listen", "here"), "--listen takes https://HOST:PORT or unix:PATH"),
        (("--listen", "127.0.0.1:2379"), f"or pass {OPEN}"),
        (("--listen", "0.0.0.0:2379", OPEN), "is for this machine only"),
        (("--listen", "https://0.0.0.0:2379"), "give --advertise-host"),
        (("--advertise-host", "h"), "for https://HOST:PORT only"),
        (("--listen", "127.0.0.1:65535", OPEN, "--members", "3"), "there is none after 65535"),
        (("--listen", "unix:no/such/directory"), "cannot serve etcd at unix://"),
    ],
)
def test_bad_options_are_rejected_in_one_line(
    arguments: tuple[str, ...], text: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("kube_actors.cli.store_server.begin_log", lambda options: None)
    done = CliRunner().invoke(main, ["store", "serve", *arguments])
    assert done.exit_code in (1, 2)
    assert (done.output[:7], done.output.count("\n")) == ("error: ", 1)
    assert text in done.output
    assert list(tmp_path.iterdir()) == []


@pytest.mark.anyio
async def test_a_taken_port_is_named_and_the_others_are_closed_again(
    socket_directory: Path,
) -> None:
    with socket.socket(socket.AF_UNIX) as taken:
        taken.bind(f"{socket_directory}/s.2")
        taken.listen()
        with pytest.raises(OSError, match=r"cannot serve etcd at unix://.*/s\.2"):
            await StoreServer(3, listen=f"unix:{socket_directory}/s").start()
    assert not await anyio.Path(socket_directory, "s").exists()


@contextmanager
def running(*command: str, cwd: Path) -> Iterator[Any]:
    with subprocess.Popen(command, cwd=cwd, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


@pytest.mark.system("etcd", "etcdctl")
def test_the_command_survives_kill_9_and_shares_locks_with_etcdctl(tmp_path: Path) -> None:
    serve = (sys.executable, "-m", "kube_actors", "store", "serve", "--data-dir", "d")
    with running(*serve, "--members", "3", cwd=tmp_path) as server:
        greeting = server.stdout.readline()
        assert greeting.startswith("3 members are ready at unix://")
        urls = greeting.split()[-1]
        assert etcdctl(urls, "put", "a", "b").returncode == 0
    with running(*serve, cwd=tmp_path) as server:
        assert server.stdout.readline() == greeting
        assert etcdctl(urls, "get", "a").stdout == "a\nb\n"
        client, lock = client_of(urls.split(",")[0]), {"name": b64("n")}
        locking = (ETCDCTL, f"--endpoints={urls}", *PATIENT, "lock", "--ttl=600", "n")
        with running(*locking, cwd=tmp_path) as holder:
            assert holder.stdout.readline().startswith("n/")
            impatient = client.with_headers(grpc_timeout="200m")
            assert anyio.run(impatient.post, "lock/lock", lock)[0] == 504
            holder.send_signal(signal.SIGINT)
            assert anyio.run(client.post, "lock/lock", lock)[0] == 200
        server.send_signal(signal.SIGINT)
        assert server.stdout.read().endswith("stopped\n")
        assert server.wait(120) == 0
    assert list(tmp_path.glob("d/*.sock*")) == []
