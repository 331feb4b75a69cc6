"""Custom kinds: how long many definitions take to be served, what each costs, and its objects.

One process: one store member in memory, one apiserver, the controllers of definitions and the
garbage collector, which watches every kind. A definition has a schema of about 10 kB, as operators'
have. Objects of 3 kB are created by 16 callers, beside Deployments of the same size.
"""

import argparse
import gc
import os
import sys
import time
from functools import partial
from typing import Any

import anyio
import orjson

from benchmarks.harness.control_plane import Plane, ask, plane
from benchmarks.harness.report import Row, publish
from kube_actors.actor import Address, Child, Supervisor
from kube_actors.controllers import ControllersConfig, run_controllers

CALLERS = 16
FIELDS = 100
CONTROLLERS = ("crd-naming", "crd-finalizer", "garbage-collector")
DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"


def definition(number: int) -> bytes:
    """Return a definition of a group of its own; its schema is checked at every level."""
    field = {"type": "string", "description": "What this is for. " * 3, "maxLength": 100}
    fields: dict[str, Any] = {f"field{each}": field for each in range(FIELDS // 2)}
    fields |= {
        f"part{each}": {"type": "object", "properties": {"size": {"type": "integer"}, "of": field}}
        for each in range(FIELDS // 4)
    }
    spec = {"type": "object", "properties": fields}
    schema = {"type": "object", "properties": {"spec": spec}}
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}
    group = f"g{number}.example.com"
    names = {"plural": "things", "kind": "Thing"}
    body = {"group": group, "names": names, "scope": "Namespaced", "versions": [version]}
    return orjson.dumps({"metadata": {"name": f"things.{group}"}, "spec": body})


def thing(name: str) -> bytes:
    """Return an object of about 3 kB that uses most of the schema."""
    spec: dict[str, Any] = {f"field{each}": "v" * 30 for each in range(FIELDS // 2)}
    spec |= {f"part{each}": {"size": each, "of": "o"} for each in range(FIELDS // 4)}
    head = {"apiVersion": "g0.example.com/v1", "kind": "Thing", "metadata": {"name": name}}
    return orjson.dumps({**head, "spec": spec})


def deployment(name: str) -> bytes:
    """Return a Deployment of about 3 kB."""
    variables = [{"name": f"VARIABLE_{each}", "value": "v" * 20} for each in range(45)]
    container = {"name": "c", "image": "web:1", "env": variables}
    labels = {"app": name}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [container]}}
    spec = {"selector": {"matchLabels": labels}, "template": template}
    return orjson.dumps({"metadata": {"name": name}, "spec": spec})


def resident_kb() -> float:
    """Return the memory that the process holds, after a collection."""
    gc.collect()
    with open("/proc/self/statm") as file:
        return int(file.read().split()[1]) * os.sysconf("SC_PAGE_SIZE") / 1024


async def _rate(found: Plane, path: str, make: Any, count: int) -> float:
    async def caller(first: int) -> None:
        for number in range(first, count, CALLERS):
            await ask(found.actor, "POST", path, make(f"o{number}"))

    began = time.perf_counter()
    async with anyio.create_task_group() as tasks:
        for first in range(CALLERS):
            tasks.start_soon(caller, first)
    return count / (time.perf_counter() - began)


async def _established(found: Plane, count: int) -> None:
    """Return when the last definition's kind is served and discovery knows all of them."""
    while True:
        listed = orjson.loads((await ask(found.actor, "GET", "/apis")).body)
        if sum(group["name"].endswith("example.com") for group in listed["groups"]) == count:
            return
        await anyio.sleep(0.02)


async def measure(count: int, objects: int) -> list[Row]:
    async with (
        plane(members=1) as found,
        Supervisor(found.system, name="controllers") as supervisor,
    ):
        apiserver = (Address("apiserver/1"),)
        config = ControllersConfig(master=1, apiservers=apiserver, only=CONTROLLERS)
        run = partial(run_controllers, config=config)
        supervisor.start(Child("controllers/1", run))
        await ask(found.actor, "POST", DEFINITIONS, definition(0))
        await _established(found, 1)
        before_kb, began, used_s = resident_kb(), time.perf_counter(), time.process_time()
        for number in range(1, count):
            await ask(found.actor, "POST", DEFINITIONS, definition(number))
        await _established(found, count)
        loaded_s, used_s = time.perf_counter() - began, time.process_time() - used_s
        # Of a few kinds there may be less than what was given back meanwhile.
        per_kind_kb = max(0.0, (resident_kb() - before_kb) / (count - 1))
        things = "/apis/g0.example.com/v1/namespaces/default/things"
        custom = await _rate(found, things, thing, objects)
        deployments = "/apis/apps/v1/namespaces/default/deployments"
        builtin = await _rate(found, deployments, deployment, objects)
    return [
        Row(f"{count} definitions served", loaded_s, "s"),
        Row("the same, processor time", used_s, "s"),
        Row("memory of a kind", per_kind_kb, "kB"),
        Row("create custom objects", custom, "objects/s"),
        Row("beside Deployments", custom / builtin, "×"),
    ]


def main(arguments: list[str]) -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--json", action="store_true", help="print one line of JSON")
    parser.add_argument("--smoke", action="store_true", help="a size that only shows it works")
    parser.add_argument("--definitions", type=int, default=500)
    parser.add_argument("--backend", choices=["asyncio", "trio"], default="asyncio")
    options = parser.parse_args(arguments)
    count, objects = (3, 16) if options.smoke else (options.definitions, 3000)
    rows = anyio.run(measure, count, objects, backend=options.backend)
    publish("custom kinds", f"schemas of 10 kB, {options.backend}", rows, as_json=options.json)


if __name__ == "__main__":
    main(sys.argv[1:])
