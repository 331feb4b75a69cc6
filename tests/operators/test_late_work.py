"""Work that a timer of an earlier step starts is awaited, and compared."""

import pytest

from kube_actors.operators import Mask, OperatorTest, search
from kube_actors.operators.plan.timing import learn_timing
from kube_actors.operators.record.events import Change, Key, Moment, StepTaken
from kube_actors.operators.record.record import OUTSIDE_API, OperatorRecord
from tests.operators.never_run import never_run
from tests.operators.scripts import ORDER, QUICK, script


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_a_run_waits_for_a_delayed_operator_write_even_after_the_next_test_step(folder):
    main = """
    age = 0
    for names in polls():
        age += "order" in names
        if age == 50:
            api(MAPS, {"metadata": {"name": "result"}})
    """
    operator = script(folder, main)
    operator.linger_s = 30.0
    verdict = search(OperatorTest(operator, steps=[ORDER, ORDER.replace("order", "b")], **QUICK))
    assert "result" in {key.name for key in verdict.fault_free.end}
    assert verdict.passed


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_a_run_waits_for_a_late_config_map_even_if_the_operator_already_created_another(folder):
    main = """
    age = 0
    for names in polls():
        age += "order" in names
        if age in (1, 50):
            api(MAPS, {"metadata": {"name": f"after-{age}"}})
    """
    operator = script(folder, main)
    operator.linger_s = 30.0
    verdict = search(OperatorTest(operator, steps=[ORDER, ORDER.replace("order", "b")], **QUICK))
    assert "after-50" in {key.name for key in verdict.fault_free.end}
    assert not verdict.mask.learned


@pytest.mark.parametrize("resource", OUTSIDE_API)
def test_the_learned_duration_of_a_step_includes_late_writes_outside_the_kubernetes_api(resource):
    late = Change(-1, Key("", resource, "", "a"), None, {"metadata": {}})
    record = OperatorRecord(0, [Moment(1, 1, StepTaken("apply")), Moment(21, 1, late)])
    test = OperatorTest(never_run(), steps=[ORDER])
    assert learn_timing(test, record, Mask().matters).steps_s == (0, 20)
