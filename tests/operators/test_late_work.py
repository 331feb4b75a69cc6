"""Work that a timer of an earlier step starts is awaited, and compared."""

import pytest

from kube_actors.operators import OperatorTest, search
from tests.operators.scripts import ORDER, QUICK, script


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_a_grace_period_that_spans_two_steps_is_awaited_in_every_run(folder):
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
    assert not verdict.warnings
