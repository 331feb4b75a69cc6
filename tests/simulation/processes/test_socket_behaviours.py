"""One program uses sockets on Linux, as a guest and inside a run, and observes the same."""

import asyncio
import datetime
import json
import subprocess
import sys
from pathlib import Path

import anyio
import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

import kube_actors
from kube_actors.simulation.network import Network
from kube_actors.simulation.virtual_time import backend_options
from tests.simulation.harness import Guest, running_timers
from tests.simulation.processes import socket_behaviours

pytestmark = pytest.mark.linux("its behaviour as the reference")
PROGRAM = Path(socket_behaviours.__file__)
TEXT = PROGRAM.read_text()


@pytest.fixture(scope="module")
def certificate(tmp_path_factory):
    key, name = ec.generate_private_key(ec.SECP256R1()), x509.Name.from_rfc4514_string("CN=test")
    validity = (datetime.datetime(year, 1, 1, tzinfo=datetime.UTC) for year in (2000, 2200))
    signed = (
        x509.CertificateBuilder(name, name, key.public_key(), 1, *validity)
        .add_extension(x509.SubjectAlternativeName([x509.DNSName("localhost")]), critical=False)
        .sign(key, hashes.SHA256())
    )
    path = tmp_path_factory.mktemp("sockets") / "tls.pem"
    secret = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    path.write_bytes(secret + signed.public_bytes(Encoding.PEM))
    return path


@pytest.fixture(scope="module")
def on_linux(certificate):
    command = [sys.executable, PROGRAM, "127.0.0.1", certificate]
    return json.loads(subprocess.check_output(command, timeout=100))


@pytest.fixture(scope="module", params=["asyncio", "trio"])
def simulated(request, certificate):
    async def main():
        async with running_timers() as timers:
            guest = Guest(Network(timers).add_host("10.0.0.5", "pod"), certificate.parent)
            with anyio.fail_after(600):
                ending = await guest.run(TEXT, "10.0.0.5", str(certificate))
            assert ending.code == 0, "\n".join(guest.lines)
            assert guest.notes == []
            return json.loads(guest.lines[-1])

    backend, options = backend_options(request.param)
    return anyio.run(main, backend=backend, backend_options=options)


@pytest.mark.parametrize("name", socket_behaviours.BEHAVIOURS)
def test_a_simulated_socket_behaves_as_on_linux(on_linux, simulated, name):
    assert simulated[name] == on_linux[name]


IN_PROCESS = [name for name in socket_behaviours.BEHAVIOURS if "between_threads" not in name]
"""A run does not schedule the pipes and semaphores of ``multiprocessing``."""


@pytest.fixture(scope="module")
def in_process(certificate):
    async def main():
        loop = asyncio.get_running_loop()

        def run(coroutine):
            return asyncio.run_coroutine_threadsafe(coroutine, loop).result()

        with anyio.fail_after(600):
            observe = socket_behaviours.observe
            return {name: await asyncio.to_thread(observe, name, run) for name in IN_PROCESS}

    socket_behaviours.ARGUMENTS[:] = "127.0.0.1", str(certificate)
    return kube_actors.run(main, virtual_time=True)


@pytest.mark.parametrize("name", IN_PROCESS)
def test_a_socket_in_the_runs_own_process_behaves_as_on_linux(on_linux, in_process, name):
    assert "Traceback" not in on_linux[name]
    assert in_process[name] == on_linux[name]


UNSIMULATED = {
    "option SO_RCVLOWAT": "s.setsockopt(SOL_SOCKET, SO_RCVLOWAT, 9)",
    "option 9999 of level 0": "s.setsockopt(0, 9999, 1)",
    "option TCP_INFO": "socket().getsockopt(IPPROTO_TCP, TCP_INFO, 99)",
    "SO_LINGER": "s.setsockopt(SOL_SOCKET, SO_LINGER, bytes(range(8)))",
    "flag MSG_OOB": "s.send(b'x', MSG_OOB)",
    "ancillary data": "send_fds(s, [b'x'], [1])",
    "socket.sendmsg_afalg": "s.sendmsg_afalg()",
    "os.splice": "os.splice(0, s.fileno(), 1)",
    "ioctl 0x5411": "fcntl.ioctl(s, 0x5411, bytes(4))",
    "flag EPOLLET": "select.epoll().register(s, select.EPOLLET)",
    "reverse lookup": "gethostbyaddr('127.0.0.9')",
    "network interfaces": "if_nameindex()",
    "open on a socket": "os.fdopen(s.fileno(), closefd=False)",
}
USES = """
import contextlib, fcntl, os, select
from socket import *
s = socket(type=SOCK_DGRAM)
""" + "".join(f"with contextlib.suppress(OSError): {use}\n" for use in UNSIMULATED.values())


def test_what_is_not_simulated_leaves_a_note_with_its_line(tmp_path, caplog):
    async def main():
        exec(compile(USES, "main.py", "exec"), {})
        async with running_timers() as timers:
            guest = Guest(Network(timers).add_host("10.0.0.5", "pod"), tmp_path)
            await guest.run(USES)
            return guest.notes

    for notes in kube_actors.run(main, virtual_time=True), caplog.messages:
        for line, (what, note) in enumerate(zip(UNSIMULATED, notes, strict=True), 5):
            assert what in note
            assert f"main.py:{line}" in note
