"""``store remove`` asks before it leaves a group that bears no failure."""

from typing import Any

import pytest
from click.testing import CliRunner

from kube_actors.cli import main


@pytest.mark.parametrize(
    ("answering", "options", "removed"),
    [
        ("yyy", (), False),
        ("yyy", ("--yes",), True),
        ("nyy", (), True),
        ("yyyy", (), True),
        ("yyyyn", (), False),
    ],
)
def test_it_asks(
    monkeypatch: pytest.MonkeyPatch, answering: str, options: tuple[str, ...], removed: bool
) -> None:
    asked, states = [], {n: {"answers": each == "y"} for n, each in enumerate(answering, 1)}

    def ask(kubeconfig: object, what: str, body: object = None) -> Any:
        asked.append(what)
        members = [{"id": number, "learner": False, "address": ""} for number in states]
        return {"store": {"members": states}, "members": members}

    monkeypatch.setattr("kube_actors.cli.remote.request_json", ask)
    said = CliRunner().invoke(main, ["store", "remove", "1", *options], input="n\n").output
    assert ("store/remove" in asked, "lose the quorum" in said) == (removed, not removed)
