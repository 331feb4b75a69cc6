"""How many questions cluster DNS answers in a second over UDP, and what one costs it.

A client process keeps some questions on their way over one socket, as a busy caching resolver does;
this process answers them. "Known" names were asked before; each "new" one is asked for the first
time. Processor time is this process' own, which does nothing else.
"""

import argparse
import socket
import sys
import time
from functools import partial

import anyio

from benchmarks.harness.report import Row, publish
from kube_actors.proxy.dns import open_sockets
from kube_actors.proxy.dns.records import ServiceRecord, SliceRecord
from kube_actors.proxy.dns.resolver import QueryHandler
from kube_actors.proxy.dns.response_cache import ResponseCache
from kube_actors.proxy.dns.sockets import serve_udp
from kube_actors.proxy.dns.upstreams import Upstreams
from kube_actors.proxy.dns.zone import Zone

SERVICES = 1000
QUESTIONS = 200_000
CLIENT = """
import socket, sys
port, count, names, window = map(int, sys.argv[1:])
client = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
client.connect(("127.0.0.1", port))
client.settimeout(10)
head = bytes.fromhex("01000001000000000000")
def question(number):
    name = b"service-%d" % number
    labels = (name, b"default", b"svc", b"cluster", b"local")
    return b"##" + head + b"".join(bytes((len(l),)) + l for l in labels) + bytes((0, 0, 1, 0, 1))
asked = [question(number) for number in range(names)]
for number in range(min(window, count)):
    client.send(asked[number % names])
for number in range(count):
    answer = client.recv(4096)
    assert answer[3] & 15 == 0 and answer[7] == 1, answer
    if number + window < count:
        client.send(asked[(number + window) % names])
"""


class Services:
    """As many Services as anybody asks for."""

    def has_namespace(self, name: str) -> bool:
        return name == "default"

    def service(self, namespace: str, name: str) -> ServiceRecord:
        return ServiceRecord(namespace, name, ("10.0.0.7",), (), "")

    def slices(self, namespace: str, service: str) -> list[SliceRecord]:
        return []

    def services_at(self, address: str) -> list[ServiceRecord]:
        return []

    def slices_at(self, address: str) -> list[SliceRecord]:
        return []


async def _asked(port: int, count: int, names: int) -> tuple[float, float]:
    """Return answers in a second, and microseconds of processor time for one."""
    numbers = [str(each) for each in (port, count, names, 32)]
    command = [sys.executable, "-S", "-c", CLIENT, *numbers]
    began_s, used_s = time.perf_counter(), time.process_time()
    await anyio.run_process(command, stderr=None)
    took_s, used_s = time.perf_counter() - began_s, time.process_time() - used_s
    return count / took_s, used_s / count * 1e6


async def measure(questions: int, services: int) -> list[Row]:
    sockets = open_sockets("127.0.0.1")
    answers = ResponseCache(time.monotonic)
    zone = Zone("cluster.local", "127.0.0.1", Services())
    answering = QueryHandler(zone, answers, Upstreams((), None))  # type: ignore[arg-type]
    sockets.udp.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 20)
    async with anyio.create_task_group() as tasks:
        serve = partial(serve_udp, sockets.udp, answers.find, answering.answer)
        tasks.start_soon(serve)
        _, new_us = await _asked(sockets.port, services, services)
        rate, known_us = await _asked(sockets.port, questions, services)
        tasks.cancel_scope.cancel()
    sockets.close()
    return [
        Row("known names", rate, "answers/s"),
        Row("one of them", known_us, "µs"),
        Row("a new name", new_us, "µs"),
    ]


def main(arguments: list[str]) -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--json", action="store_true", help="print one line of JSON")
    parser.add_argument("--smoke", action="store_true", help="a size that only shows it works")
    parser.add_argument("--backend", choices=["asyncio", "trio"], default="asyncio")
    options = parser.parse_args(arguments)
    questions, services = (500, 20) if options.smoke else (QUESTIONS, SERVICES)
    rows = anyio.run(measure, questions, services, backend=options.backend)
    workload = f"32 questions on their way, {services} names, {options.backend}"
    publish("cluster DNS", workload, rows, as_json=options.json)


if __name__ == "__main__":
    main(sys.argv[1:])
