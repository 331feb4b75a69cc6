"""Keeps the real kube-apiserver's answers to some sequences, for machines that lack it.

python -m tests.apiserver.differential.record
"""

import lzma
from pathlib import Path

import anyio
import orjson

from tests.apiserver.differential.comparison import play, prepare
from tests.apiserver.differential.subjects import all_subjects
from tests.apiserver.recorded.reference import reference_client

RECORDING = Path(__file__).with_name("sequences.json.xz")
_SEEDS_PER_SUBJECT = 10


def recorded_seeds(subject_number: int) -> range:
    """Return a subject's seeds, which differ from those of other subjects of its kind."""
    first = subject_number * _SEEDS_PER_SUBJECT
    return range(first, first + _SEEDS_PER_SUBJECT)


async def main() -> None:
    async with reference_client() as client:
        await prepare(client)
        played = [
            await play(client, subject, recorded_seeds(number))
            for number, subject in enumerate(all_subjects())
        ]
    RECORDING.write_bytes(lzma.compress(orjson.dumps(played, default=list)))


if __name__ == "__main__":
    anyio.run(main)
