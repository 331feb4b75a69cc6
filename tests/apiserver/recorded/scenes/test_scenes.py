"""Admission, authorization and the rules among fields decide as a real kube-apiserver did."""

import lzma
import re

import orjson
import pytest

from tests.apiserver.auth.test_tokens import KEY
from tests.apiserver.recorded.scenes.comparing import differences, known_differences
from tests.apiserver.recorded.scenes.playing import SUBJECTS, outcomes_of, play
from tests.apiserver.recorded.test_recorded import asker

pytestmark = pytest.mark.system


@pytest.mark.anyio
@pytest.mark.parametrize("subject", SUBJECTS)
async def test_a_scene_goes_as_it_did_there(subject: str) -> None:
    recorded = orjson.loads(lzma.decompress(outcomes_of(subject).read_bytes()))
    async with asker(service_account_key_pem=KEY) as client:
        ours = await play(client, subject)
    found = [
        f"{name} {line}"
        for name, steps in recorded.items()
        for got, wanted in zip(ours[name], steps, strict=True)
        for line in differences(got, wanted)
    ]
    known = known_differences(subject)
    assert [line for line in found if not any(re.search(each, line) for each in known)] == []
    assert [each for each in known if not any(re.search(each, line) for line in found)] == []
