"""Seeded sequences of requests get the same answers here as from the real kube-apiserver."""

from itertools import starmap
from random import Random

import anyio
import pytest

from kube_actors.api import BUILTIN
from tests.apiserver.auth.test_tokens import KEY
from tests.apiserver.differential.comparison import Played, first_unknown_difference, play, prepare
from tests.apiserver.differential.record import RECORDING, recorded_seeds
from tests.apiserver.differential.subjects import all_subjects
from tests.apiserver.recorded.questions import recording
from tests.apiserver.recorded.reference import APISERVER, reference_client
from tests.apiserver.recorded.test_recorded import asker

SEEDS = 10
ROUNDS = 4


def unknown_differences(subject, seeds, real, ours):
    sequences = zip(seeds, real, ours, strict=True)
    return list(filter(None, (first_unknown_difference(subject, *each) for each in sequences)))


async def compare(real, ours, subject, seeds):
    # Together, because each waits a second for its watch to end.
    async with anyio.create_task_group() as tasks:
        plays = [tasks.start_soon(play, client, subject, seeds) for client in (real, ours)]
    return unknown_differences(subject, seeds, *(each.return_value for each in plays))


def test_each_stored_kind_has_a_subject():
    stored = {(each.api_version, each.kind) for each in BUILTIN.all() if "watch" in each.verbs}
    assert stored <= {(each.valid["apiVersion"], each.kind) for each in all_subjects()}


@pytest.mark.system
@pytest.mark.anyio
async def test_recorded_sequences_get_the_answers_of_the_real_server():
    found = []
    async with asker() as client:
        await prepare(client)
        for number, subject in enumerate(all_subjects()):
            seeds, real = recorded_seeds(number), starmap(Played, recording(RECORDING)[number])
            found += unknown_differences(subject, seeds, real, await play(client, subject, seeds))
    assert not found, "\n".join(found)


@pytest.mark.soak
@pytest.mark.timeout(3600)
@pytest.mark.anyio
@pytest.mark.real_time
async def test_new_sequences_get_the_answers_of_the_real_server(first_seed):
    if not APISERVER.exists():
        pytest.skip("the newest kube-apiserver is not built: run `make conformance`")
    async with reference_client() as real, asker(service_account_key_pem=KEY) as ours:
        await prepare(real)
        await prepare(ours)
        subjects_in_turn = all_subjects() * ROUNDS
        Random(first_seed).shuffle(subjects_in_turn)
        for number, subject in enumerate(subjects_in_turn):
            start = first_seed + number * SEEDS
            found = await compare(real, ours, subject, range(start, start + SEEDS))
            assert not found, "\n".join((f"SOAK_SEED={first_seed}", *found))


@pytest.mark.anyio
@pytest.mark.parametrize("ignored", ["", "dryRun", "labelSelector", "fieldValidation"])
async def test_a_server_that_ignores_an_option_differs_from_a_correct_one(ignored):
    async with asker() as correct, asker() as other:
        request = other.request

        async def without_option(method, url, *, params=None, **options):
            kept = {key: value for key, value in (params or {}).items() if key != ignored}
            return await request(method, url, params=kept, **options)

        other.request = without_option
        config_map = next(each for each in all_subjects() if each.kind == "ConfigMap")
        found = await compare(correct, other, config_map, range(8))
    assert bool(found) == bool(ignored), found
