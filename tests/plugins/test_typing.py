"""``mypy --strict`` accepts a correct controller and finds ordinary mistakes in it."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.system

PROGRAM = """
from dataclasses import dataclass

import attrs
import pydantic

from kube_actors import BlockingCluster, Cluster
from kube_actors.client import Client
from kube_actors.plugins import Context, CustomController, ObjectMeta, Result
from kube_actors.plugins import custom_resource, generation_changed

@attrs.frozen
class Spec:
    replicas: int

class Status(pydantic.BaseModel):
    ready: int

@custom_resource("example.com/v1")
@dataclass
class Site:
    metadata: ObjectMeta
    spec: Spec

def reconcile(site: Site, context: Context) -> Result:
    parent = context.get(Site, "parent")
    total = parent.spec.replicas if parent else 0
    total += sum(peer.spec.replicas for peer in context.list(Site))
    names = [child.metadata.name for child in context.owned(Site)]
    if secret := context.get("secrets", names[0]):
        print(secret["data"])
    return Result(children=[site, {"kind": "Secret"}], status=Status(ready=total))

async def finalize(gone: Site, context: Context) -> None: ...

async def read(client: Client) -> None:
    print((await client.get(Site, "a")).spec)
    print((await client.list(Site))[0].metadata)
    print((await client.list("pods"))["items"])
    site = await client.wait_for(Site, "d", lambda seen: seen.spec.replicas)
    print((await client.update(site)).spec)

def read_blocking(cluster: BlockingCluster) -> None:
    print(cluster.get(Site, "b").spec, cluster.list(Site)[1].spec, cluster.get("po", "c")["spec"])
    print(cluster.create(cluster.wait_for(Site, "e")).spec)

sites = CustomController("sites", Site, reconcile, finalize=finalize, predicate=generation_changed)
Cluster(controllers=[sites, CustomController("pods", "pods", lambda pod, context: None)])
"""
MISTAKES = {
    "missing_none_check": (" if parent else 0", ""),
    "misspelt_after_get": ("parent.spec.replicas", "parent.spec.replica"),
    "misspelt_after_list": ("peer.spec.replicas", "peer.spec.replica"),
    "instance_used_as_dict": ("child.metadata.name", 'child["metadata"]["name"]'),
    "dict_used_as_instance": ('secret["data"]', "secret.data"),
    "status_is_a_number": ("Status(ready=total)", "total"),
    "reconcile_of_another_class": ("site: Site", "site: Spec"),
    "finalize_of_another_class": ("gone: Site", "gone: Spec"),
    "kind_name_for_typed_function": ('"sites", Site', '"sites", "sites"'),
    "predicate_is_a_flag": ("predicate=generation_changed", "predicate=True"),
    "misspelt_after_client_get": ('"a")).spec', '"a")).specs'),
    "misspelt_after_client_list": ("[0].metadata", "[0].meta"),
    "misspelt_in_a_condition": ("seen.spec", "seen.specs"),
    "misspelt_after_update": ("(site)).spec", "(site)).specs"),
    "misspelt_after_blocking_wait": ('"e")).spec', '"e")).specs'),
    "misspelt_after_blocking_get": ('"b").spec', '"b").specs'),
    "misspelt_after_blocking_list": ("[1].spec", "[1].specs"),
}


def test_mypy_rejects_each_mistake_and_accepts_the_correct_program(tmp_path):
    (tmp_path / "correct.py").write_text(PROGRAM)
    for name, (right, wrong) in MISTAKES.items():
        (tmp_path / f"{name}.py").write_text(PROGRAM.replace(right, wrong))
    # From the project's root, to reuse the cache of `make check`.
    command = [sys.executable, "-m", "mypy", "--strict", str(tmp_path)]
    done = subprocess.run(
        command, cwd=Path(__file__).parents[2], capture_output=True, text=True, check=False
    )
    rejected = re.findall(rf"{tmp_path.name}.(\w+)\.py:\d+: error", done.stdout)
    assert set(rejected) == set(MISTAKES), done.stdout + done.stderr
