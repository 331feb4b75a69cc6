"""Histories of workloads, each drawn from a seed, and how they stand after every round.

A subject is a file of choices in ``drawn/`` (see ``tests.support.drawing``): how each workload is
made at ``first``, and what is ``then`` done to it in each round, in the steps of ``telling``. Of
its ``kinds`` the fields are compared whose paths match ``told``.
"""

import re
from collections import Counter
from collections.abc import Container, Iterator
from contextlib import suppress
from random import Random

import anyio
import orjson

from kube_actors import Cluster
from kube_actors.api import Object, StatusError
from kube_actors.client import Client
from tests.controllers.recorded.facts import lines_of, masked
from tests.controllers.recorded.telling import FOLDER, NAMESPACE, do, whole
from tests.support.drawing import Drawing, choices_in

SUBJECTS = sorted(path.stem for path in (FOLDER / "drawn").glob("*.yaml"))
NODES = 5
_USUAL = {
    "round_s": 25,
    "kinds": """deployments replicasets statefulsets daemonsets controllerrevisions jobs
        persistentvolumeclaims""",
    "told": ".(status.(?!observed)|spec.replicas|revision|metadata.(annot|owner.*kind))",
}
_HASH = re.compile(r"(?<=\d-)[bcdf4-9]{6,10}\b")
_WORKLOAD = re.compile(r"w\d+")

History = list[tuple[str, list[str]]]
"""For each round what was done, and some lines on how things stand."""


async def histories(
    cluster: Cluster, subject: str, without: Container[str] = ()
) -> dict[str, History]:
    """Return that of each workload, except those named in ``without``."""
    choices = _USUAL | choices_in(FOLDER / f"drawn/{subject}.yaml")
    draws = {f"w{n}": Drawing(Random(n), choices["words"]) for n in range(choices["workloads"])}
    draws = {name: draw for name, draw in draws.items() if name not in without}
    found: dict[str, History] = {name: [] for name in draws}
    await cluster.client.create(whole(f"namespace/{NAMESPACE}", {}))
    await anyio.sleep(2)
    for part in ("first", *["then"] * choices["rounds"]):
        done = {}
        for name, draw in draws.items():
            done[name] = orjson.dumps(draw(choices[part])).decode().replace("$n", name)
            for step in orjson.loads(done[name]):
                with suppress(StatusError):
                    await do(cluster, *step.popitem())
        await anyio.sleep(choices["round_s"])
        standing = await _standing(cluster.client, choices["kinds"], choices["told"])
        for name, history in found.items():
            history.append((done[name], sorted(standing.get(name, ()))))
    return found


async def _standing(client: Client, kinds: str, told: str) -> dict[str, list[str]]:
    lines: Counter[tuple[str, str]] = Counter()
    for kind in (*kinds.split(), "pods"):
        for obj in (await client.list(kind, NAMESPACE))["items"]:
            if owner := _WORKLOAD.search(obj["metadata"]["name"]):
                own = (_pod(obj),) if kind == "pods" else _told(kind, obj, re.compile(told))
                lines.update((owner[0], masked(_HASH.sub("X", line))) for line in own)
    found: dict[str, list[str]] = {}
    for (name, line), count in lines.items():
        found.setdefault(name, []).append(f"{count} of {line}" if count > 1 else line)
    return found


def _told(kind: str, obj: Object, told: re.Pattern[str]) -> Iterator[str]:
    notes = obj["metadata"].get("annotations") or {}
    revision = notes.get("deployment.kubernetes.io/revision") if kind == "replicasets" else ""
    for line in filter(told.match, lines_of(obj, "")):
        yield f"{kind}/{obj['metadata']['name']}{f'@{revision}' if revision else ''} {line}"


def _pod(pod: Object) -> str:
    metadata, status = pod["metadata"], pod["status"]
    version = (metadata.get("annotations") or {}).get("v", "0")
    going = " going" * ("deletionTimestamp" in metadata) + " held" * ("finalizers" in metadata)
    ready = {"type": "Ready", "status": "True"}.items()
    serving = " ready" * any(ready <= each.items() for each in status.get("conditions") or ())
    return f"pods/{metadata['name']} v{version} {status['phase']}{serving}{going}"
