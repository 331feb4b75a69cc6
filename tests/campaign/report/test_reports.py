"""Tests of the HTML reports and the Perfetto trace, including their rendering in Chromium."""

import json
import re
import subprocess
from collections import Counter
from html.parser import HTMLParser
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kube_actors.campaign import CampaignVerdict, Exempted, Exemption, Finding, Recording
from kube_actors.campaign.report import (
    Code,
    Columns,
    Event,
    Events,
    Grid,
    Links,
    Report,
    Section,
    Series,
    Table,
    Text,
    Timeline,
    campaign,
    html,
    perfetto,
)
from kube_actors.campaign.report.campaign import SeedResult
from kube_actors.campaign.report.spans import Span, lanes_in_order, spans
from kube_actors.faults import Evidence
from tests.support.programs import find_program

NASTY = "</script><script>throw 1</script><!-- ' \" & $data ${x} \u2028 é"


def recorded() -> Recording:
    """Two terms of leaders, a crash, a partition, a lost message and two leaders of one term."""
    recording = Recording("story", 11)
    recording.lane("member 1", "member 2", "member 3")
    for member in (1, 2, 3):
        recording.event(0, 0.0, f"member {member}", "role", "follower", term=1)
    recording.event(1, 0.1, "member 1", "role", "leader", term=1)
    for n in range(40):
        target = f"member {2 + n % 2}"
        sent_s = 0.1 + n / 100
        lost = n % 10 == 9
        received_s = None if lost else sent_s + 0.004
        fate = "lost" if lost else "delivered"
        recording.message(n, sent_s, "member 1", target, received_s, "Append", "term 1", fate)
        recording.event(n, sent_s, "member 1", "commit", index=n + 1)
    recording.event(50, 0.5, "member 1", "crash", NASTY)
    recording.event(51, 0.6, "member 2", "role", "candidate", term=2)
    recording.event(52, 0.62, "member 2", "role", "leader", term=2)
    recording.event(53, 0.7, "member 1", "restart")
    recording.event(53, 0.7, "member 1", "role", "follower", term=1)
    recording.event(54, 0.75, "member 3", "pause")
    recording.event(55, 0.8, "member 3", "resume")
    recording.window(("member 3",), 0.3, 0.4, "cut", "3>1")
    recording.window(("member 1", "member 2", "member 3"), 0.2, None, "lose", "0.1")
    recording.window(("member 1",), 99.0, None, "planned", "for later than the run")
    recording.violation(60, 0.9, "member 3", "election safety", f"two leaders {NASTY}")
    return recording


def page() -> str:
    return html.render(recorded(), title=f"story {NASTY}", command=f"replay {NASTY}")


class Reader(HTMLParser):
    """Collects elements and the texts of the script elements."""

    def __init__(self) -> None:
        super().__init__()
        self.tags: Counter[str] = Counter()
        self.scripts: list[str] = []
        self.attributes: list[tuple[str, str | None]] = []

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.tags[tag] += 1
        self.attributes += attrs
        if tag == "script":
            self.scripts.append("")

    def handle_data(self, text: str) -> None:
        if self.scripts and self.lasttag == "script":
            self.scripts[-1] += text


def test_recorded_strings_cannot_inject_html_or_scripts() -> None:
    reader = Reader()
    reader.feed(page())
    assert (reader.tags["script"], reader.tags["title"]) == (2, 1)
    data = json.loads(reader.scripts[0])
    assert data["title"] == f"story {NASTY}"
    assert data["violations"][0][4] == f"two leaders {NASTY}"
    assert "throw 1" not in reader.scripts[1]


@given(st.text())
def test_embedded_json_escapes_and_round_trips_any_string(text: str) -> None:
    document = html.render(Recording(), title="", command=text)
    written = document.partition('id="data">')[2].partition("</script>")[0]
    assert not set("<>&") & set(written)
    assert json.loads(written)["command"] == text


def every_block(text: str) -> Report:
    event = Event(0, text, text, [(text, text, text)], text)
    blocks = [
        text,
        Links([Text(text, text, "a.html")]),
        Code(text, text),
        Table([text, text], [[text], [1, Text(text, text)]]),
        Grid([Text(text, text)]),
        Timeline(9, [(1, 2, text)], [Series(text, [(0, 1)], [1])]),
        Events((text, text), [event, *[Event(1, text, folded=True)] * 3], text),
        Finding(text, 0, text, text, 0, 1, text, (text,), text, (text,)),
    ]
    sections = [Section(text, [Columns(blocks, [])], text, fold, text) for fold in (True, False)]
    verdict = CampaignVerdict(
        text,
        exemptions=[Exempted(Exemption(text, text), text)],
        not_measured=[text],
        evidence=Evidence(checked={text}),
        notes=[text],
        error=text,
    )
    return Report(text, verdict, sections, text, {text: text})


def test_every_report_block_escapes_html() -> None:
    plain = Reader()
    nasty = Reader()
    plain.feed(every_block("plain").render())
    nasty.feed(every_block('" onclick="x"></title><img>{{ 1 }}\ud800').render().encode().decode())
    assert plain.tags["svg"] == 4
    assert nasty.tags == plain.tags
    assert [name for name, _ in nasty.attributes] == [name for name, _ in plain.attributes]


def test_report_shows_control_characters_as_escapes() -> None:
    text = "a\x00\x1b[2J\u202e\tb\nc"
    page = Report("t", CampaignVerdict(text), [text, Code(text), Table(["h"], [[text]])]).render()
    assert page.count("a\\x00\\x1b[2J\\u202e\tb\nc") >= 4
    assert set(page).isdisjoint("\x00\x1b\u202e")


def test_page_loads_no_external_resources() -> None:
    text = page()
    assert re.findall(r"https?://|src=|@import|url\(|fetch\(|XMLHttp|import\(", text) == []
    assert "default-src 'none'" in text


def test_timeline_spans_show_each_members_roles_downtime_and_pauses() -> None:
    first = [span for span in spans(recorded()) if span.lane == "member 1"]
    assert first == [
        Span("member 1", "role", 0.0, 0.1, "follower", 1),
        Span("member 1", "role", 0.1, 0.5, "leader", 1),
        Span("member 1", "down", 0.5, 0.7, NASTY),
        Span("member 1", "role", 0.7, 0.9, "follower", 1),
    ]
    assert Span("member 3", "pause", 0.75, 0.8) in spans(recorded())


def test_timeline_lanes_are_grouped_by_name_and_sorted_numerically() -> None:
    recording = Recording()
    recording.lane("node-10", "api", "node-2", "store/2", "client 1", "store/1")
    recording.event(0, 0.0, "store/2", "role", "leader", term=1)
    recording.event(0, 0.0, "store/1", "role", "follower", term=1)
    order = ["store/1", "store/2", "node-2", "node-10", "api", "client 1"]
    assert lanes_in_order(recording) == order


def test_perfetto_trace_is_well_formed() -> None:
    trace = json.loads(perfetto.render(recorded()))
    events: list[dict[str, Any]] = trace["traceEvents"]
    phases = Counter(event["ph"] for event in events)
    assert set(phases) == {"M", "X", "b", "e", "i", "C", "s", "f"}
    assert phases["b"] == phases["e"] == 5
    assert phases["s"] == phases["f"] == 36
    timed = [event["ts"] for event in events if event["ph"] != "M"]
    assert timed == sorted(timed)
    for event in events:
        assert {"ph", "name", "pid", "tid"} <= set(event)
        if event["ph"] == "X":
            assert event["dur"] >= 0
        if event["ph"] in "sf":
            touching = [
                other
                for other in events
                if other["ph"] == "X" and (other["tid"], other["ts"]) == (event["tid"], event["ts"])
            ]
            assert touching, "a flow that begins or ends outside of every slice is not drawn"
    thread_names = {event["args"]["name"] for event in events if event["name"] == "thread_name"}
    assert {"member 1", "member 1 messages"} <= thread_names
    assert [event["s"] for event in events if event["name"] == "VIOLATED election safety"] == ["g"]


def test_perfetto_arrows_of_simultaneous_messages_attach_to_the_right_slices() -> None:
    recording = Recording()
    for number, (source, target) in enumerate(["ab", "ab", "ac", "ba", "ca", "aa"]):
        recording.message(number, 0.5, source, target, 0.5, f"kind{number}", "", "delivered")
    events = json.loads(perfetto.render(recording))["traceEvents"]
    arrows = [event for event in events if event["ph"] in "sf"]
    for arrow in arrows:
        slices = (event for event in events if event["ph"] == "X" and event["tid"] == arrow["tid"])
        enclosing = [
            event["name"] for event in slices if 0 <= arrow["ts"] - event["ts"] <= event["dur"]
        ]
        assert [name.split()[0] for name in enclosing] == [arrow["name"]]
    assert [arrow["ph"] for arrow in sorted(arrows, key=lambda arrow: arrow["id"])] == [*"sf"] * 6


def test_role_slices_of_a_thread_do_not_overlap() -> None:
    trace = json.loads(perfetto.render(recorded()))
    ends: dict[int, float] = {}
    for event in trace["traceEvents"]:
        if event["ph"] == "X" and event["tid"] % 10 == 0:
            assert event["ts"] >= ends.get(event["tid"], 0.0)
            ends[event["tid"]] = event["ts"] + event["dur"]


def results() -> list[SeedResult]:
    passed = [SeedResult("raft-5", seed, steps=100, simulated_s=3.0) for seed in range(120)]
    broken = SeedResult(
        "raft-5", 120, "liveness", NASTY, 90, 3.0, "run-120.html", "kube-actors sim replay 120"
    )
    return [*passed, broken]


def test_report_rejects_links_that_are_not_relative() -> None:
    for href in ("javascript:alert(1)", "https://elsewhere", "/etc/passwd"):
        with pytest.raises(ValueError, match="is not a relative path"):
            Text("seed 3", href=href)


def in_chromium(path: Path, tmp_path: Path, fragment: str = "", size: str = "1200,900") -> str:
    """Open a page without a network and return its document when it has drawn."""
    command = [
        find_program("chromium") or "chromium",
        "--headless",
        "--no-sandbox",
        "--disable-gpu",
        "--disable-quic",
        "--no-first-run",
        "--disable-background-networking",
        "--disable-component-update",
        "--disable-sync",
        f"--user-data-dir={tmp_path / 'profile'}",
        f"--window-size={size}",
        "--virtual-time-budget=3000",
        "--enable-logging=stderr",
        "--dump-dom",
        path.as_uri() + fragment,
    ]
    process = subprocess.run(command, capture_output=True, text=True, timeout=300, check=True)
    console = [line for line in process.stderr.splitlines() if "CONSOLE" in line]
    # On a busy machine, the pages of Chromium's own interface log too.
    assert [line for line in console if "source: chrome://" not in line] == []
    return process.stdout


def drawn(document: str) -> dict[str, int]:
    match = re.search(r'data-drawn="([^"]*)"', document)
    assert match is not None, "the page drew nothing"
    assert "data-errors" not in document
    counts: dict[str, int] = json.loads(match.group(1).replace("&quot;", '"'))
    return counts


@pytest.mark.system("chromium")
@pytest.mark.real_time
def test_chromium_draws_the_timeline_and_its_violation(tmp_path: Path) -> None:
    path = tmp_path / "run.html"
    path.write_text(page(), encoding="utf-8")
    document = in_chromium(path, tmp_path)
    assert drawn(document) == {
        "lanes": 3,
        "windows": 2,
        "messages": 40,
        "violations": 1,
        "hidden": 0,
        "terms": 2,
    }
    assert 'class="pill bad">broken: election safety' in document
    assert "two leaders &lt;/script&gt;" in document
    assert 'class="row violation' in document


@pytest.mark.system("chromium")
@pytest.mark.real_time
def test_chromium_draws_only_what_is_in_view(tmp_path: Path) -> None:
    path = tmp_path / "run.html"
    path.write_text(page(), encoding="utf-8")
    counts = drawn(in_chromium(path, tmp_path, "#from=0.2&to=0.25&messages=all", "800,900"))
    assert 3 <= counts["messages"] <= 8
    assert (counts["lanes"], counts["violations"]) == (3, 0)


HAND = Path(__file__).parent / "hand.js"


@pytest.mark.system("chromium")
@pytest.mark.real_time
def test_timeline_responds_to_keyboard_wheel_pointer_and_filters(tmp_path: Path) -> None:
    path = tmp_path / "run.html"
    frames = "<script>window.requestAnimationFrame = (act) => setTimeout(act, 0)</script>"
    source = page().replace("</head>", f"{frames}</head>")  # no display, no frames
    path.write_text(source.replace("</body>", f"<script>{HAND.read_text()}</script></body>"))
    document = in_chromium(path, tmp_path, "#messages=all")
    observed = dict(re.findall(r'data-(keyed|whole|wheeled|jumped|tip|found)="([^"]*)"', document))
    assert observed["whole"] == "40"
    assert int(observed["keyed"]) < 30
    assert int(observed["wheeled"]) < 40
    assert observed["jumped"].startswith("1broken: election safetytwo leaders")
    assert re.match(r"Appendmember 1 → member [23]term 1sent 0\.\d+ s, received", observed["tip"])
    assert observed["found"].startswith("1 of ")
    assert observed["found"].endswith("candidate (term 2)")
    assert "data-errors" not in document


def test_campaign_report_has_one_grid_cell_per_seed() -> None:
    report = campaign.report_of(
        results(), CampaignVerdict("1 of 121 seeds failed"), title="t", command="c"
    )
    document = report.render()
    assert document.count('title="seed ') == 121
    assert 'class="failed" title="seed 120: liveness" href="run-120.html"' in document
    assert "1 of 121 seeds failed" in document
