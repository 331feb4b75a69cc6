"""Store members count as equal only if each answers, and with the same hash."""

from types import SimpleNamespace

import pytest

from kube_actors.actor import ActorError
from kube_actors.selftest.harness.hashes import differing_hashes
from kube_actors.store import member_address


@pytest.mark.anyio
@pytest.mark.parametrize(
    ("hashes", "are_equal"),
    [((7, 7), True), ((7, 8), False), ((7, None), False), ((None, None), False)],
)
async def test_members_are_equal_only_if_all_give_one_hash(hashes, are_equal):
    answers = dict(zip(map(member_address, (1, 2)), hashes, strict=True))

    async def call(address, request, timeout_s):
        if answers[address] is None:
            raise ActorError("no answer")
        return SimpleNamespace(hash=answers[address], compact_revision=0)

    text = await differing_hashes(SimpleNamespace(call=call), (1, 2), revision=5)
    assert (text == "") is are_equal
    assert text.count("no answer") == hashes.count(None)
