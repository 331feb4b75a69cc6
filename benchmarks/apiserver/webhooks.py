"""What a validating webhook costs: creates over HTTPS without one, and with one on loopback.

The webhook is a process of its own, which allows everything; each create waits for its answer over
one of the apiserver's kept connections. Load and objects are those of ``apiserver_https.py``. Where
other processes take the machine's time, the processor time says what it could do: 1667 µs are 600
creates a second.
"""

import argparse
import asyncio
import base64
import ssl
import sys
from contextlib import AsyncExitStack
from pathlib import Path

import anyio
import orjson

from benchmarks.apiserver.https import CONNECTIONS, measure
from benchmarks.harness.control_plane import Plane, ask
from benchmarks.harness.report import Row, publish

CONFIGURATIONS = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"


async def _answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """Allow what is asked on one connection, until it is closed."""
    try:
        while True:
            head = await reader.readuntil(b"\r\n\r\n")
            at = head.lower().index(b"content-length: ") + 16
            body = await reader.readexactly(int(head[at : head.index(b"\r", at)]))
            response = {"uid": orjson.loads(body)["request"]["uid"], "allowed": True}
            kind = {"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview"}
            said = orjson.dumps({**kind, "response": response})
            writer.write(b"HTTP/1.1 200 OK\r\ncontent-length: %d\r\n\r\n" % len(said) + said)
    except (asyncio.IncompleteReadError, ConnectionError):
        writer.close()


async def _hook(directory: Path) -> None:
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(directory / "server.pem")
    server = await asyncio.start_server(_answer, "127.0.0.1", 0, ssl=context)
    print(server.sockets[0].getsockname()[1], flush=True)
    await server.serve_forever()


async def _register(running: Plane, port: int, authority: bytes) -> None:
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "resources": ["configmaps"]}
    url, bundle = f"https://127.0.0.1:{port}/", base64.b64encode(authority).decode()
    hook = {
        "name": "bench.example.com",
        "clientConfig": {"url": url, "caBundle": bundle},
        "rules": [{**rule, "operations": ["CREATE"]}],
        "admissionReviewVersions": ["v1"],
        "sideEffects": "None",
    }
    body = orjson.dumps({"metadata": {"name": "bench"}, "webhooks": [hook]})
    await ask(running.actor, "POST", CONFIGURATIONS, body)


async def _measure(seconds: float) -> tuple[dict[str, float], dict[str, float]]:
    alone = await measure(seconds, methods=("POST",))
    async with AsyncExitStack() as stack:

        async def prepare(running: Plane, directory: Path) -> None:
            command = [sys.executable, "-m", __spec__.name, "--hook", str(directory)]
            process = await stack.enter_async_context(await anyio.open_process(command))
            stack.callback(process.kill)
            assert process.stdout is not None
            port = int(await process.stdout.receive())
            await _register(running, port, (directory / "ca.pem").read_bytes())

        return alone, await measure(seconds, prepare, ("POST",))


def main(arguments: list[str]) -> None:
    if arguments[:1] == ["--hook"]:
        asyncio.run(_hook(Path(arguments[1])))
        return
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--json", action="store_true", help="print one line of JSON")
    parser.add_argument("--smoke", action="store_true", help="a size that only shows it works")
    parser.add_argument("--seconds", type=float, default=5.0, help="how long each case runs")
    parser.add_argument("--backend", choices=["asyncio", "trio"], default="asyncio")
    options = parser.parse_args(arguments)
    seconds = 0.2 if options.smoke else options.seconds
    alone, asked = anyio.run(_measure, seconds, backend=options.backend)
    rows = [
        Row("create", alone["POST"], "objects/s"),
        Row("create, a webhook judges it", asked["POST"], "objects/s"),
        Row("the same, 99th percentile", asked["POST_p99_ms"], "ms"),
        Row("processor time of a create", alone["server_us"], "µs"),
        Row("the same with the webhook", asked["server_us"], "µs"),
    ]
    workload = f"2 kB ConfigMaps, {CONNECTIONS} connections, 3 members in memory, {options.backend}"
    publish("apiserver webhooks", workload, rows, as_json=options.json)


if __name__ == "__main__":
    main(sys.argv[1:])
