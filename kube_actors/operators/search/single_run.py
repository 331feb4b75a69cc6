"""Makes one run of a test, and has it judged."""

from collections.abc import Sequence
from copy import copy

from attrs import evolve

from kube_actors.operators.judge import Expectations, JudgedRecord, Mask
from kube_actors.operators.plan import (
    InjectionPoint,
    OperatorTest,
    StartFailure,
    initial_timing,
    variant,
)
from kube_actors.operators.record.events import NamespacesDenied
from kube_actors.operators.record.record import NON_FATAL, Timing
from kube_actors.operators.report import describe_missing_mounts, describe_start_failure
from kube_actors.operators.run.operator_run import OperatorRun
from kube_actors.operators.stand_ins.script import Script
from kube_actors.operators.stand_ins.skeleton import skeleton


def run_once(
    test: OperatorTest,
    seed: int,
    faults: Sequence[InjectionPoint] = (),
    fault_free: JudgedRecord | None = None,
    mask: Mask | None = None,
    *,
    timing: Timing | None = None,
    schedule: int = 0,
) -> JudgedRecord:
    """Run a test once, up to its first violation that leaves no final state to compare.

    Args:
        test: The operator and its scenario.
        seed: Decides the whole run on virtual time.
        faults: The faults to inject.
        fault_free: The run whose final state this one must reach.
        mask: The fields that are not compared.
        timing: How long to wait for the operator; by default as in ``fault_free``. If both are
            None, the run waits long after each step, and restarts the operator at the end.
        schedule: If not 0, the seed of short delays of requests and watch events.

    Raises:
        InvalidTest: The API rejects the scenario.
        InvalidConfig: The cluster cannot be made.
    """
    expectations = Expectations.of(test, fault_free, mask)
    run = OperatorRun(test, seed, faults, expectations, timing, schedule)
    return expectations.judge(run.execute())


def check_start(test: OperatorTest, first: JudgedRecord) -> None:
    """Raise InvalidTest if the first fault-free run shows that the operator cannot start."""
    denials = [remark for remark in first.remarks if isinstance(remark, NamespacesDenied)]
    failed = [each for name, each in first.symptoms.items() if name not in NON_FATAL]
    if denials and failed and "alive" not in first.symptoms and _needs_mounts(test):
        raise StartFailure(describe_missing_mounts(failed[0], denials[0]))
    if "alive" in first.symptoms and first.symptoms["alive"].step != 0:
        if not first.exited:
            return
        # A slow start may fail only after the first step, without being caused by it.
        timing = evolve(initial_timing(test), final_wait_s=first.lasted_s / test.operator.pace)
        first = run_once(variant(test, []), first.seed, timing=timing)
    if "alive" in first.symptoms and first.symptoms["alive"].step == 0:
        raise StartFailure(describe_start_failure(first, test))


def _needs_mounts(test: OperatorTest) -> bool:
    """Check whether the operator needs any files mounted besides its service account's."""
    deployment = test.deployment
    pod = deployment.pod if deployment else None
    has_volumes = pod and pod["spec"]["containers"][0].get("volumeMounts")
    has_copies = any(map(test.operator.arguments.get, ("copies", "files")))
    return bool(has_copies or has_volumes or (deployment and deployment.files))


def draft_stand_ins(test: OperatorTest) -> tuple[str, int]:
    """Run once, answering every HTTP request, and draft a file of mock responses (stand-ins).

    Returns:
        YAML with the test's rules and a rule for each unmatched call, and the number of new rules.

    Raises:
        InvalidTest: The test cannot be run.
    """
    test = copy(test)
    script = test.stand_ins or Script()
    test.stand_ins = script
    test.drafts_stand_ins = True
    test.expect = ()
    test.always = ()
    test.without |= {"progress"}
    record = run_once(test, 1)
    text, added = skeleton(script, record)
    if not added:
        check_start(test, record)
    return text, added
