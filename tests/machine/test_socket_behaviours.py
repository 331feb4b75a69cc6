"""One program uses sockets on Linux and on the simulated machine, and observes the same."""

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

from kube_actors.machine.network import Network
from kube_actors.simulation.virtual_time import backend_options
from tests.machine import socket_behaviours
from tests.machine.harness import Guest, running_timers

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="Linux is the reference")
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
            return json.loads(guest.lines[-1])

    backend, options = backend_options(request.param)
    return anyio.run(main, backend=backend, backend_options=options)


@pytest.mark.parametrize("name", socket_behaviours.BEHAVIOURS)
def test_a_simulated_socket_behaves_as_on_linux(on_linux, simulated, name):
    assert simulated[name] == on_linux[name]
