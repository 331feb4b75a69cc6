"""The writes and losses that the stepper's page draws."""

import pytest

from kube_actors.lab import Stepper
from kube_actors.lab.stepper_ui.disks import describe_writes
from tests.lab.randomized.forgetful import NASTY, Hasty


@pytest.mark.parametrize(
    ("steps", "fates", "losses"),
    [
        (["crash 2"], "durable unsynced unsynced", []),
        (["crash 1"], "durable lost lost", ["2 unsynced records: r2, r3"]),
        (["restart 1"], "durable lost lost", ["2 unsynced records: r2, r3"]),
        (
            ["power-loss 1 1", "lose-records 1 2"],
            "durable kept lost",
            ["1 unsynced record: r3", "2 durable records: r1, r2"],
        ),
    ],
)
def test_page_shows_whether_each_write_became_durable_or_was_lost(
    steps: list[str], fates: str, losses: list[str]
) -> None:
    stepper = Stepper(Hasty, 2, slow_disks=True)
    for step in [*["timeout 1 write"] * 3, "sync 1", *steps]:
        stepper.step(step)
    for first in (0, 2):
        disks = describe_writes(stepper.moment.path()[first:])
        assert [write["fate"] for write in disks["writes"]] == fates.split()
        assert [write["begin"] for write in disks["writes"]] == [max(first, 1), 2, 3]
        texts = [loss["text"].replace(NASTY, "r") for loss in disks["losses"]]
        assert texts == [f"node/1 lost {text}" for text in losses]


def test_a_write_to_a_fast_disk_is_durable_at_once() -> None:
    stepper = Stepper(Hasty, 2)
    stepper.timeout(1, "write")
    (write,) = describe_writes(stepper.moment.path())["writes"]
    assert (write["begin"], write["end"], write["fate"]) == (1, 1, "durable")
