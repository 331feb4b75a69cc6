"""Seeded sequences of requests get the same answers here as from the real kube-apiserver."""

import json
import ssl
from random import Random

import httpx
import pytest

from kube_actors.api import DEFAULT_RELEASE
from tests.apiserver.differential.comparison import compare
from tests.apiserver.recorded.asking import HEADERS, furnish, subjects
from tests.apiserver.recorded.questions import objects
from tests.apiserver.recorded.test_recorded import asker
from tests.client.real_apiserver import real_apiserver
from tests.conformance.suite import PROGRAMS

SEEDS = 5
ROUNDS = 10
APISERVER = PROGRAMS / "kube-apiserver"


def valid_objects():
    """Return a valid object without metadata of each built-in kind; of some kinds, several."""
    found = {name: valid for name, (valid, _) in subjects().items() if valid["kind"] != "Thing"}
    for name, obj in objects().items():
        valid = {key: value for key, value in obj.items() if key != "metadata"}
        if valid not in found.values():
            found[f"{obj['kind']}-{name}"] = valid
    return found


@pytest.mark.soak
@pytest.mark.anyio
@pytest.mark.real_time
async def test_new_sequences_get_the_answers_of_the_real_server(tmp_path, first_seed):
    if not APISERVER.exists():
        pytest.skip("the newest kube-apiserver is not built: run `make conformance`")
    flags = ("--allow-privileged", "--service-cluster-ip-range=10.96.0.0/16")
    with real_apiserver(tmp_path, *flags, program=str(APISERVER)) as kubeconfig:
        options = {
            "base_url": json.loads(kubeconfig.read_text())["clusters"][0]["cluster"]["server"],
            "verify": ssl.create_default_context(cafile=tmp_path / "apiserver.crt"),
            "headers": HEADERS | {"authorization": "Bearer admin"},
        }
        async with (
            httpx.AsyncClient(timeout=60, trust_env=False, **options) as real,
            asker(release=DEFAULT_RELEASE) as ours,
        ):
            await furnish(real)
            await furnish(ours)
            subjects_in_turn = [*valid_objects().values()] * ROUNDS
            Random(first_seed).shuffle(subjects_in_turn)
            for number, valid in enumerate(subjects_in_turn):
                start = first_seed + number * SEEDS
                found = await compare(real, ours, valid, range(start, start + SEEDS))
                assert found == [], f"SOAK_SEED={first_seed}"


@pytest.mark.anyio
@pytest.mark.parametrize("ignored", ["", "dryRun", "labelSelector", "fieldValidation"])
async def test_a_server_that_ignores_an_option_differs_from_a_correct_one(ignored):
    async with asker() as correct, asker() as other:
        request = other.request

        async def without_option(method, url, *, params=None, **options):
            kept = {key: value for key, value in (params or {}).items() if key != ignored}
            return await request(method, url, params=kept, **options)

        other.request = without_option
        found = await compare(correct, other, valid_objects()["ConfigMap"], range(8))
    assert bool(found) == bool(ignored), found
