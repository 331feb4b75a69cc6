"""``Result`` is a view of a run's record and verdict."""

import pickle

from kube_actors import chaos, faults
from kube_actors.chaos.plan import Application
from kube_actors.chaos.record import NoDisks, Notice, SparedVolume
from kube_actors.chaos.search import conclude
from tests.chaos.judge.records import NODE, PLAN, injected, record
from tests.chaos.judge.test_saved_runs import PLAN as REAL_PLAN
from tests.chaos.judge.test_saved_runs import saved


def output_for(result):
    rows = chaos.worst_rows([result])
    return chaos.verdict_screen([result], rows, "", []), chaos.remarks([result], rows)


def test_dropping_the_details_of_a_record_changes_no_report():
    whole, slim = (conclude(REAL_PLAN, saved("locked-file")) for _ in range(2))
    slim.drop_details()
    assert (slim.record.pod_logs, slim.is_whole) == ((), False)
    assert output_for(pickle.loads(pickle.dumps(slim))) == output_for(whole)
    assert slim.pod_logs == whole.pod_logs != []


def test_the_terminal_gets_one_warning_for_many_volumes_and_no_note_about_the_machine():
    volumes = [
        SparedVolume(f"statefulset/default/db{n}", "data", NoDisks("no check")) for n in "abc"
    ]
    found = record(
        application=Application(zones={NODE: ""}),
        injections=(injected(faults.Kill(NODE)),),
        notes=(*volumes, Notice("no cgroups", is_about_machine=True), Notice("no mmap")),
        stalls=((1, 4),),
    )
    result = conclude(PLAN, found)
    notice, of_volumes = (line for line in chaos.closing_notes([result], []) if "warning" in line)
    assert (notice, "in 3 volumes" in of_volumes) == ("warning: no mmap", True)
    in_report = "\n".join(chaos.remarks([result], []))
    assert all(each in in_report for each in ("dba", "dbb", "dbc", "no cgroups", "stalled"))
