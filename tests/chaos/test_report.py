"""The report shows lost data first, and keeps the logs of a fault."""

import re

import anyio
import pytest
from attrs import evolve

from kube_actors import chaos
from kube_actors.chaos.judge.gaps import unchecked_limit
from kube_actors.chaos.record import Read, WriteHistory
from kube_actors.chaos.record.files import read_record
from kube_actors.chaos.report import describe_gap
from kube_actors.chaos.run import logs
from kube_actors.chaos.search import conclude
from kube_actors.checkers import Write
from tests.campaign.report.test_reports import in_chromium
from tests.chaos.judge.records import PLAN, POD, WEB, down, reads, record
from tests.chaos.test_verdict import chaos_run

LINES = tuple((at / 100, "web-0/main", f"line {at}") for at in range(-3000, 30_000))
NASTY = "\x1b[31mlost 10.0.0.1:80\x1b[0m, not 10.0.0.11 </div><script>throw 1</script>"


def report(tmp_path):
    lines = (*LINES[:3200], (2, "web-0/main", NASTY), *LINES[3200:])
    lossy = record(writes=reads(*["a"] * 5), pod_logs=lines, addresses={"10.0.0.1": POD})
    results = [conclude(PLAN, record(seed=1, writes=reads(*["ab"] * 3))), conclude(PLAN, lossy)]
    return chaos.write_report(results, {0: "again"}, tmp_path)


def test_the_report_shows_the_log_lines_near_the_fault_and_links_to_the_full_log(tmp_path):
    page = report(tmp_path).read_text("utf-8")
    assert "lost &lt;web-0&gt;:80, not 10.0.0.11 &lt;/div&gt;" in page
    assert re.search(r'class="fault anchor"><time> +1.00 s</time> <b>FAULT', page)
    assert ["line 0<" in page, "line 29999<" in page] == [True, False]
    assert page.index("seed 0: failed") < page.index("seed 1: passed")
    assert re.search(r'acknowledged writes</td><td class="cell down"><a href="#run-1">1 lost', page)
    assert 'href="run-1.log"' in page
    text = (tmp_path / "run-1.log").read_text("utf-8")
    assert text.count("web-0/main  line") == len(LINES)
    assert f"# 10.0.0.1 {POD}\n" in text
    report(tmp_path)
    assert [path.name for path in tmp_path.glob("*.log")] == ["run-1.log"]
    assert read_record(tmp_path / "run-1.json.gz").pod_logs


@pytest.mark.system("chromium")
@pytest.mark.real_time
def test_the_html_report_opens_a_log_at_the_time_of_the_fault_and_filters_it_in_chromium(tmp_path):
    hand = """<script>
    const box = document.querySelector(".lines"), input = document.querySelector(".logs input");
    document.body.dataset.gap = Math.round(box.querySelector(".anchor").offsetTop - box.scrollTop);
    input.value = "WEB-0 -line";
    input.dispatchEvent(new Event("input"));
    document.body.dataset.shown = box.querySelectorAll(":scope > div:not([hidden])").length;
    </script></body>"""
    path = report(tmp_path)
    path.write_text(path.read_text("utf-8").replace("</body>", hand), encoding="utf-8")
    assert 'data-gap="60" data-shown="3"' in in_chromium(path, tmp_path)


@pytest.mark.anyio
async def test_many_startup_log_lines_do_not_crowd_the_lines_near_the_fault_out_of_the_report(
    monkeypatch,
):
    monkeypatch.setattr(logs, "LOG_CHARACTERS_MAX", 1000)
    kept = logs.Logs()
    sections = [kept.new_section()]
    kept.add("id", "web", "start\n" * 1000)
    sections.append(kept.new_section())
    kept.add("id", "web", "the cause\n" + "noise\n" * 1000 + "the end\n")
    texts = [text for _, _, text in logs.lines_of(sections, anyio.current_time())]
    assert ["the cause" in texts, texts[-1]] == [True, "the end"]
    assert sum(gap.lines for gap in logs.gaps_of(sections, 0)) + len(texts) == 2002


def history(count, kept, earlier=0, during=()):
    writes = tuple(Write(f"v{number}", number, True) for number in range(count))

    def read(numbers, time_s):
        return Read("", time_s, time_s, frozenset((f"v{number}", 1) for number in numbers))

    rounds = tuple((read(kept, count + 5 * number),) for number in range(5))
    early = tuple(read(numbers, time_s) for time_s, numbers in during)
    acknowledged_s = {write.value: write.sent_s for write in writes}
    return WriteHistory(writes, (), rounds, early, acknowledged_s, earlier, WEB)


@pytest.mark.parametrize(
    ("found", "is_page"),
    [
        (history(130, range(100)), False),
        (history(130, range(30, 130), during=[(120, range(20, 120))]), True),
        (history(130, range(80, 130), during=[(50, range(50))]), False),
        (history(130, range(25), during=[(40, range(25))]), True),
        (history(130, range(25)), False),
        (history(130, [*range(50), *range(80, 130)]), False),
        (history(130, range(120, 130), during=[(40, range(40))]), False),
        (evolve(history(130, range(100, 130), earlier=100), largest_earlier_read=90), False),
    ],
)
def test_lost_writes_fail_the_run_with_a_pagination_hint_if_an_earlier_read_was_cut_off(
    found, is_page
):
    violation = conclude(PLAN, record(writes=found)).violation
    assert (violation.invariant, "paginated" in violation.text) == ("lost-writes", is_page)


def test_a_write_from_an_earlier_run_counts_in_a_later_run_only_if_it_is_lost_there():
    whole = history(30, range(30), earlier=20)
    assert conclude(PLAN, record(writes=whole)).verdict.writes == (10, 0, (), ())
    damaged = evolve(whole, rounds=history(30, range(1, 30)).rounds)
    assert conclude(PLAN, record(writes=damaged)).verdict.writes == (11, 0, whole.writes[:1], ())


@pytest.mark.parametrize(
    ("ending", "counts"),
    [
        ({}, 'failures="0" errors="1" skipped="0"'),
        ({"is_out_of_time": True}, 'failures="0" errors="0" skipped="1"'),
    ],
)
def test_the_junit_report_fails_if_the_search_is_interrupted_but_not_if_its_time_runs_out(
    ending, counts, tmp_path
):
    chaos.write_report([conclude(PLAN, record())], {}, tmp_path, is_complete=False, **ending)
    assert counts in (tmp_path / "junit.xml").read_text("utf-8")


def test_an_error_overwrites_the_passing_report_of_an_earlier_command(tmp_path):
    chaos.write_report([conclude(PLAN, record())], {}, tmp_path)
    (tmp_path / "app.yaml").write_text("kind: [", encoding="utf-8")
    assert chaos_run(f"-f {tmp_path / 'app.yaml'} --report {tmp_path}").exit_code == 2
    assert 'errors="1"' in (tmp_path / "junit.xml").read_text("utf-8")
    assert "ended by an error" in (tmp_path / "report.html").read_text("utf-8")


@pytest.mark.parametrize(
    ("limits", "excluded", "reason"),
    [
        (chaos.Limits(outage_s=1), (WEB,), "see --exclude"),
        (chaos.Limits(errors=0), (WEB,), "left out, by --exclude"),
        (chaos.Limits(errors=0), (), "manifests have no Service"),
    ],
)
def test_a_limit_explains_why_no_service_got_requests(limits, excluded, reason):
    result = conclude(PLAN, record(excluded=excluded))
    assert reason in describe_gap(unchecked_limit(limits, [(result.record, result.verdict)]))


def test_the_summary_row_for_lost_writes_names_the_run_in_which_they_were_lost():
    quiet, lossy = (reads(*[values] * 5) for values in ("ab", "a"))
    runs = [record(seed=n, writes=w, traffic=down(())) for n, w in enumerate((quiet, lossy))]
    (row,) = chaos.worst_rows([conclude(PLAN, run) for run in runs])
    assert row.to_data()["run"] == "seed 1"
