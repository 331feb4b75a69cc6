"""Lines of the event log are for people and for programs."""

import json
import logging
import shlex
import sys

import pytest

from kube_actors.actor import log_event
from kube_actors.cli.log_lines import JsonFormatter, TextFormatter


def one(caplog: pytest.LogCaptureFixture) -> logging.LogRecord:
    [record] = caplog.records
    record.created = 1_766_180_000.5
    return record


def test_an_event_is_columns_or_json(caplog: pytest.LogCaptureFixture) -> None:
    text = 'said "no" \\ at\nonce, 100%s'
    with caplog.at_level(logging.INFO):
        log_event(logging.getLogger("kube_actors.x"), logging.INFO, "a/1", "refused", n=3, why=text)
    line = TextFormatter().format(one(caplog))
    assert line.startswith("2025-12-19T21:33:20.500Z INFO a/1 refused n=3 why=")
    assert line.count("\n") == 0
    assert shlex.split(line)[-1] == f"why={text}".replace("\n", "\\n")
    assert json.loads(JsonFormatter().format(one(caplog))) == {
        "time": "2025-12-19T21:33:20.500Z",
        "level": "info",
        "component": "a/1",
        "event": "refused",
        "n": 3,
        "why": text,
    }


def test_what_is_no_event_has_the_same_columns(caplog: pytest.LogCaptureFixture) -> None:
    try:
        raise ValueError("a bug")
    except ValueError:
        logging.getLogger("kube_actors.proxy.tcp").warning("it %s", "failed", exc_info=True)
    words = TextFormatter().format(one(caplog)).splitlines()
    assert words[0].split(" ", 1)[1] == 'WARNING proxy.tcp message text="it failed"'
    assert words[-1] == "  ValueError: a bug"
    assert "a bug" in json.loads(JsonFormatter().format(one(caplog)))["trace"]


def test_a_library_without_a_listener_says_nothing(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    logger = logging.getLogger("kube_actors.quiet")
    monkeypatch.setattr(logger, "propagate", False)
    monkeypatch.setattr(logging, "lastResort", logging.StreamHandler(sys.stderr))
    log_event(logger, logging.ERROR, "store", "read-only")
    assert capsys.readouterr().err == ""
