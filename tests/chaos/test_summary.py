"""The headline, the table and the report put the worst first, and repeat nothing."""

from attrs import evolve

from kube_actors import chaos, faults
from kube_actors.campaign.report.templates import round_up, ticks
from kube_actors.chaos.judge.findings import RunVerdict
from kube_actors.chaos.record import Silence
from kube_actors.chaos.record.traffic import Traffic
from kube_actors.chaos.report.weaknesses import Weakness
from tests.chaos.judge import records
from tests.chaos.test_verdict import app, plan_of


def test_the_summary_headline_reports_an_outage_even_if_it_breaks_no_limit(tmp_path):
    manifests = [obj for name in ("a", "b", "c") for obj in app(name, 2)]
    twin = manifests[1] | {"metadata": {"name": "a-headless"}}
    twin["spec"] = twin["spec"] | {"clusterIP": "None"}
    plan = plan_of([*manifests, twin], faults.Kill("node/node-1"), 8, rate=1)
    result = chaos.run_once(evolve(plan, nodes=1), 0)
    rows = chaos.worst_rows([result])
    text, is_green = chaos.headline([result], rows)
    assert (result.violation, is_green) == (None, False)
    assert text.startswith("a was down for ")
    assert text.endswith(" under kill node/node-1; 2 more had an outage")
    assert [line[0] for line in chaos.table(rows)] == ["3 Services: a, b, c"]
    assert [each.split()[0] for each in chaos.outages(result)] == ["a", "b", "c"]
    about = {"involvedObject": {"kind": "Pod", "name": "a"}, "reason": "Killing", "message": "now"}
    events = [about | {"lastTimestamp": f"1970-01-01T00:00:{second}Z"} for second in (10, 30)]
    record = evolve(result.record, objects={"events": events}, epoch_s=20)
    result = evolve(result, record=record)
    assert result.event_lines == [(10, "pod/a", "Killing: now")]
    page = chaos.write_report([result], {}, tmp_path, name="shop").read_text("utf-8")
    assert all(each in page for each in ("Chaos run of shop", "pill good", "<h3>Events"))
    assert page.count('class="cell hurt"') == 3


def test_the_headline_is_green_only_if_everything_was_measured_and_nothing_is_to_fix():
    def result_with(**fields):
        traffic = {records.WEB: Traffic.of((), 9, 1, {})}
        return chaos.Result(records.record(traffic=traffic, **fields), RunVerdict())

    quiet = result_with()
    assert chaos.headline([quiet], [])[1]
    warning = chaos.Row(Weakness("job/default/a", "warning", "", "no Secret"), quiet)
    assert not chaos.headline([quiet], [warning])[1]
    silences = {"service/n/b": Silence("timed out", 0, 1, False)}
    for unknown in (result_with(silences=silences), result_with(injections=())):
        assert not chaos.headline([unknown], [])[1]
    assert not chaos.headline([quiet], [], is_complete=False)[1]


def test_plot_axes_end_at_round_numbers():
    assert ticks(437) == [0, 100, 200, 300, 400]
    assert ticks(1) == [0, 0.2, 0.4, 0.6, 0.8, 1]
    assert [round_up(value) for value in (1, 3, 10, 2017)] == [1, 5, 10, 5000]
