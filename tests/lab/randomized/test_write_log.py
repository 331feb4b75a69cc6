"""A run's recording, report and terminal output show what became of each written record."""

import json
from pathlib import Path

import pytest
from click.testing import CliRunner
from playwright.sync_api import expect, sync_playwright

from kube_actors.campaign import Recording
from kube_actors.campaign.report import html
from kube_actors.cli import main
from kube_actors.lab import Effects, Setup, load_protocol, replay
from kube_actors.lab.randomized.write_log import WriteLog
from tests.lab.randomized import forgetful
from tests.lab.randomized.forgetful import NASTY, Hasty, schedule
from tests.support.programs import find_program


def record(fault: str, at_s: float = 4.5, **fields: object) -> Recording:
    setup = Setup(2, clients=0, duration_s=at_s + 2)
    return replay(load_protocol(Hasty), 0, schedule(fault, at_s, **fields), setup).recording


def texts(recording: Recording, kind: str) -> list[str]:
    return [event.text.replace(NASTY, "r") for event in recording.events if event.kind == kind]


@pytest.mark.parametrize(
    ("fault", "fields", "fates", "losses"),
    [
        (
            "crash",
            {},
            "durable durable lost lost",
            ["2 unsynced records after it sent int to node/2 and 1 more: r3, r4"],
        ),
        (
            "power-loss",
            {"for_s": 0.1},
            "durable durable kept lost",
            ["1 unsynced record after it sent int to node/2: r4"],
        ),
        (
            "disk-loss",
            {},
            "wiped wiped lost lost",
            [
                "2 unsynced records after it sent int to node/2 and 1 more: r3, r4",
                "its disk with 2 records: r1, r2",
            ],
        ),
    ],
)
def test_recording_shows_whether_each_record_became_durable_or_was_lost(
    fault, fields, fates, losses
) -> None:
    recording = record(fault, **fields)
    writes = [event for event in recording.events if event.kind == "write"]
    assert [write.data["fate"] for write in writes] == fates.split()
    assert texts(recording, "lost") == losses
    assert texts(recording, "unsynced") == ["sent int to node/2"] * fates.count("lost")
    assert Recording.from_json_lines(recording.to_json_lines()) == recording


def test_the_write_log_reports_a_lost_record_even_if_the_records_repr_raises() -> None:
    class Broken(str):
        __slots__ = ()

        def __repr__(self) -> str:
            raise ValueError

    log = WriteLog(recording := Recording())
    log.add_effects(1, 0.1, 1, Effects(None, [], {}, [(Broken(), None)], [(7, None)], [], 0))
    log.crash(2, 0.2, 1)
    assert texts(recording, "lost") == ["1 unsynced record after it replied to #7: Broken"]


def test_lab_run_prints_the_unsynced_records_that_a_node_lost_in_a_crash(tmp_path: Path) -> None:
    (path := tmp_path / "faults.json").write_text(schedule("crash").to_text())
    words = f"lab run {forgetful.__file__}:Hasty --seed 0 --nodes 2 --clients 0 --duration 6"
    words += f" --shrink-time 0 --schedule {path} --report {tmp_path}"
    result = CliRunner().invoke(main, words.split(), color=True)
    (line,) = [line for line in result.output.splitlines() if "node/1 lost" in line]
    assert line.startswith("  at 4.5000 s: node/1 lost 2 unsynced records after it sent int")
    assert (line.count("<img src=x>"), line[-1], "\x1b" in result.output) == (2, "4", False)
    assert "from the loss of records on node/1" in (tmp_path / "seed-0.html").read_text()


@pytest.mark.system("chromium")
def test_report_of_a_long_run_opens_at_the_lost_records() -> None:
    text = html.render(record("crash", 500.5), title="", command="", opens_at_fault=True)
    expect.set_options(timeout=120_000)
    with sync_playwright() as driver:
        browser = driver.chromium.launch(executable_path=find_program("chromium"))
        page = browser.new_page(viewport={"width": 1200, "height": 450})
        page.set_content(text)

        def drawn(*names: str) -> list[int]:
            counts = json.loads(page.evaluate("document.documentElement.dataset.drawn"))
            return [counts[name] for name in names]

        assert drawn("lost", "unsynced", "violations") == [1, 2, 1]
        assert all(2 < count < 10 for count in drawn("messages", "writes"))
        expect(page.locator("#diagram")).to_be_in_viewport(ratio=1)
        expect(page.locator(".row.loss").last).to_contain_text("<img src=x>")
        page.get_by_role("button", name="show the whole run").click()
        expect(page.locator("#range")).to_contain_text("0.000 s – 500.5")
        assert drawn("writes", "lost") == [2, 1]
        page.locator("#to-fault").click()
        expect(page.locator("#even")).to_be_checked()
        assert drawn("messages")[0] < 10
        assert page.locator("img, [data-errors]").count() == 0
