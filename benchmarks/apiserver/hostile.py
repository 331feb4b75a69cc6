"""The longest step of the event loop, and the whole time, while one hostile body is answered.

One apiserver and one store member in one process; each body goes through the ASGI door as an
administrator's request. A ticker measures how long the loop kept it from running.
"""

import argparse
import sys
import time
from collections.abc import Callable
from typing import Any

import anyio
import attrs

from benchmarks.harness.control_plane import CONFIG_MAPS, plane
from benchmarks.harness.report import Row, publish
from kube_actors.apiserver.audit import AuditConfig, MemoryLog, read_policy
from kube_actors.apiserver.endpoints.asgi import create_app

JSON, YAML, PROTOBUF = "application/json", "application/yaml", "application/vnd.kubernetes.protobuf"
JSON_PATCH = "application/json-patch+json"
STRATEGIC = "application/strategic-merge-patch+json"
PODS = "/api/v1/namespaces/default/pods"
DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"
BYTES = 2_700_000
TICK_S = 0.001
EVERYTHING = b"{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: RequestResponse}]}"


@attrs.frozen
class Hostile:
    """``body`` makes the bytes of about so many; ``query`` is a raw query string."""

    what: str
    path: str
    body: Callable[[int], bytes]
    method: str = "POST"
    content_type: str = JSON
    query: str = ""


def _list(item: str, around: str = "%b") -> Callable[[int], bytes]:
    """Return the maker of a list of ``item`` (``@`` is its number) inside ``around``."""

    def made(size: int) -> bytes:
        count = max(size // (len(item) + 1 + 4 * item.count("@")), 1)
        items = ",".join(item.replace("@", str(10000 + number)) for number in range(count))
        return around.encode().replace(b"%b", f"[{items}]".encode())

    return made


def _object(member: str, around: str) -> Callable[[int], bytes]:
    def made(size: int) -> bytes:
        inside = _list(member)(size)[1:-1]
        return around.encode().replace(b"%b", b"{" + inside + b"}")

    return made


def _lines(line: str) -> Callable[[int], bytes]:
    def made(size: int) -> bytes:
        count = max(size // (len(line) + 4), 1)
        return "".join(line.replace("@", str(number)) for number in range(count)).encode()

    return made


def _doubled(size: int) -> bytes:
    count = max(size // 27, 1)
    members = ",".join(f'"a{n}":1' for n in range(count))
    return f'{{"metadata":{{"name":"h"}},"data":{{{members},{members}}}}}'.encode()


def _operations(size: int) -> bytes:
    count = min(max(size // 60, 1), 10_000)
    one = '{"op":"add","path":"/data/k@","value":"v"}'
    return _list(one)(count * (len(one) + 5))


_POD = '{"metadata":{"name":"h"},"spec":{"containers":%b}}'
_ENV = '{"metadata":{"name":"h"},"spec":{"containers":[{"name":"a","image":"i","env":%b}]}}'
_MAP = '{"metadata":{"name":"h"},"data":%b}'
_META = '{"metadata":{"name":"h","@":%b}}'
_DEPLOY = '{"metadata":{"name":"h"},"spec":{"selector":{"matchExpressions":%b}}}'
_NO = b"k8s\x00"

BODIES = [
    Hostile("keys twice, Warn", CONFIG_MAPS, _doubled, query="fieldValidation=Warn"),
    Hostile("keys twice, Strict", CONFIG_MAPS, _doubled, query="fieldValidation=Strict"),
    Hostile("list of lists", CONFIG_MAPS, _list("[]")),
    Hostile(
        "unknown list of lists", CONFIG_MAPS, _list("[]", '{"x":%b}'), query="fieldValidation=Warn"
    ),
    Hostile("unknown fields", CONFIG_MAPS, _object('"u@":{}', "%b")),
    Hostile(
        "unknown fields, Strict",
        CONFIG_MAPS,
        _object('"u@":{}', "%b"),
        query="fieldValidation=Strict",
    ),
    Hostile("wrong types", CONFIG_MAPS, _object('"u@":1', _MAP)),
    Hostile("many keys", CONFIG_MAPS, _object('"u@":""', _MAP)),
    Hostile("bad keys", CONFIG_MAPS, _object('"/@":""', _MAP)),
    Hostile("labels", CONFIG_MAPS, _object('"u@":"/"', _META.replace("@", "labels"))),
    Hostile(
        "managed fields",
        CONFIG_MAPS,
        _list('{"manager":"m@","fieldsV1":{}}', _META.replace("@", "managedFields")),
    ),
    Hostile("owners", CONFIG_MAPS, _list('{"name":"m@"}', _META.replace("@", "ownerReferences"))),
    Hostile("finalizers", CONFIG_MAPS, _list('"m@"', _META.replace("@", "finalizers"))),
    Hostile("deep", CONFIG_MAPS, lambda size: b"[" * 10_000 + b"]" * 10_000),
    Hostile("lists 100 deep", CONFIG_MAPS, _list("[" * 100 + "]" * 100, '{"x":%b}')),
    Hostile("a long integer", CONFIG_MAPS, lambda size: b'{"x":' + b"9" * size + b"}"),
    Hostile(
        "integers of 4000 digits",
        CONFIG_MAPS,
        _list("9" * 300, '{"x":%b}'),
        query="fieldValidation=Warn",
    ),
    Hostile(
        "a long path",
        CONFIG_MAPS,
        lambda size: b'{"' + b"p" * (size // 2) + b'":' + _list('{"a":1,"a":1}')(size // 2) + b"}",
        query="fieldValidation=Warn",
    ),
    Hostile("containers", PODS, _list('{"name":"c@","image":"i"}', _POD)),
    Hostile("empty containers", PODS, _list("{}", _POD)),
    Hostile("environment", PODS, _list('{"name":"E@"}', _ENV)),
    Hostile("one name", PODS, _list('{"name":"E"}', _ENV)),
    Hostile("selector", DEPLOYMENTS, _list('{"key":"k@","operator":"Exists"}', _DEPLOY)),
    Hostile("yaml anchors", CONFIG_MAPS, _lines("- &a@ x\n"), content_type=YAML),
    Hostile(
        "yaml keys twice",
        CONFIG_MAPS,
        lambda size: _lines("a@: x\n")(size // 2) * 2,
        content_type=YAML,
    ),
    Hostile("yaml flow, deep", CONFIG_MAPS, lambda size: b"[" * 10_000, content_type=YAML),
    Hostile("yaml flow list", CONFIG_MAPS, _list("[]"), content_type=YAML),
    Hostile("yaml scalar lines", CONFIG_MAPS, _lines("a\n"), content_type=YAML),
    Hostile(
        "yaml aliases",
        CONFIG_MAPS,
        lambda size: (
            b"a: &a [x,x,x,x,x,x,x,x,x,x]\n"
            + b"".join(
                b"%c: &%c [%b]\n" % (c, c, b",".join([b"*%c" % (c - 1)] * 10))
                for c in range(98, 110)
            )
        ),
        content_type=YAML,
    ),
    Hostile(
        "protobuf of zeros",
        CONFIG_MAPS,
        lambda size: _NO + b"\x18\x00" * (size // 2),
        content_type=PROTOBUF,
    ),
    Hostile("patch of 10,000", f"{CONFIG_MAPS}/big", _operations, "PATCH", JSON_PATCH),
    Hostile("patch of lists", f"{CONFIG_MAPS}/big", _list("[]"), "PATCH", JSON_PATCH),
    Hostile(
        "strategic env",
        f"{PODS}/big",
        _list('{"name":"E@"}', '{"spec":{"containers":[{"name":"a","env":%b}]}}'),
        "PATCH",
        STRATEGIC,
    ),
    Hostile(
        "strategic finalizers",
        f"{PODS}/big",
        _list('"x/m@"', '{"metadata":{"finalizers":%b}}'),
        "PATCH",
        STRATEGIC,
    ),
    Hostile(
        "query", CONFIG_MAPS, lambda size: b"{}", query="&".join(f"a{n}=1" for n in range(100_000))
    ),
    Hostile(
        "label selector",
        CONFIG_MAPS,
        lambda size: b"",
        "GET",
        query="labelSelector=" + "%2C".join(f"a{n}" for n in range(20_000)),
    ),
    Hostile(
        "field selector",
        CONFIG_MAPS,
        lambda size: b"",
        "GET",
        query="fieldSelector=" + "%2C".join(["metadata.name%3Da"] * 20_000),
    ),
]


async def _ask(app: Any, method: str, path: str, body: bytes, kind: str, query: str) -> int:
    status = 0

    async def receive() -> dict[str, Any]:
        return {"type": "http.request", "body": body, "more_body": False}

    async def send(message: dict[str, Any]) -> None:
        nonlocal status
        status = message.get("status", status)

    who = {"common_name": "admin", "organizations": ("system:masters",)}
    scope = {
        "type": "http",
        "method": method,
        "path": path,
        "query_string": query.encode(),
        "headers": [(b"content-type", kind.encode())],
        "extensions": {"kube_actors.client_certificate": who},
    }
    await app(scope, receive, send)
    return status


async def _stall(work: Callable[[], Any]) -> tuple[Any, float, float]:
    """Return what ``work`` gives, the longest wait of the loop in ms, and the time in ms."""
    worst_s = 0.0

    async def tick() -> None:
        nonlocal worst_s
        before = time.perf_counter()
        while True:
            await anyio.sleep(TICK_S)
            now = time.perf_counter()
            worst_s, before = max(worst_s, now - before - TICK_S), now

    async with anyio.create_task_group() as tasks:
        tasks.start_soon(tick)
        await anyio.sleep(TICK_S * 5)
        worst_s, began = 0.0, time.perf_counter()
        found = await work()
        elapsed_s = time.perf_counter() - began
        await anyio.sleep(TICK_S * 5)
        tasks.cancel_scope.cancel()
    return found, worst_s * 1e3, elapsed_s * 1e3


async def _prepare(app: Any) -> None:
    data = _object('"k@":"v"', '{"metadata":{"name":"big"},"data":%b}')(300_000)
    assert await _ask(app, "POST", CONFIG_MAPS, data, JSON, "") == 201
    env = _list('{"name":"E@"}', _ENV.replace('"h"', '"big"'))(100_000)
    assert await _ask(app, "POST", PODS, env, JSON, "") == 201


async def measure(size: int, only: str, runs: int, audited: bool) -> list[Row]:
    rows = []
    audit = AuditConfig(policy=read_policy(EVERYTHING), sink=MemoryLog()) if audited else None
    async with plane(members=1, audit=audit) as running:
        app = create_app(running.servers[0])
        await _prepare(app)
        for each in BODIES:
            if only and only not in each.what:
                continue
            body = each.body(size)

            async def work(each: Hostile = each, body: bytes = body) -> int:
                return await _ask(app, each.method, each.path, body, each.content_type, each.query)

            # The least of some runs: other processes of the machine only ever add.
            found = [await _stall(work) for _ in range(runs)]
            status, step_ms = found[0][0], min(step for _, step, _ in found)
            total_ms = min(total for _, _, total in found)
            name = f"{each.what}: {status}"
            rows.append(Row(f"{name}, longest step", step_ms, "ms"))
            rows.append(Row(f"{name}, total", total_ms, "ms"))
            print(f"{name:50} {step_ms:10.1f} {total_ms:10.1f}", file=sys.stderr, flush=True)
    return rows


def main(arguments: list[str]) -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--json", action="store_true", help="print one line of JSON")
    parser.add_argument("--smoke", action="store_true", help="a size that only shows it works")
    parser.add_argument("--bytes", type=int, default=BYTES, help="size of a body")
    parser.add_argument("--only", default="", help="only bodies whose name has this in it")
    parser.add_argument("--runs", type=int, default=3, help="each body so often; the least counts")
    parser.add_argument("--audited", action="store_true", help="with an audit log of everything")
    parser.add_argument("--backend", choices=["asyncio", "trio"], default="asyncio")
    options = parser.parse_args(arguments)
    size, runs = (3_000, 1) if options.smoke else (options.bytes, options.runs)
    rows = anyio.run(measure, size, options.only, runs, options.audited, backend=options.backend)
    workload = f"{len(rows) // 2} bodies of {size} bytes, 1 member, 1 apiserver, {options.backend}"
    publish("apiserver hostile", workload, rows, as_json=options.json)


if __name__ == "__main__":
    main(sys.argv[1:])
