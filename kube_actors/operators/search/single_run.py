"""One run of a test, connected with the oracles that say when it may end."""

from collections.abc import Collection, Sequence
from copy import copy

from attrs import evolve, frozen

from kube_actors._base.compat_hooks import accepts_old_keywords
from kube_actors.operators.judge import Mask, lack_of_progress, loss
from kube_actors.operators.plan import (
    InjectionPoint,
    OperatorTest,
    StartFailure,
    initial_timing,
    variant,
)
from kube_actors.operators.record import (
    WARNINGS,
    Change,
    Key,
    NamespacesDenied,
    Record,
    State,
    Timing,
)
from kube_actors.operators.report import describe_loss, describe_start_failure, describe_unmet
from kube_actors.operators.run import OperatorRun
from kube_actors.operators.stand_ins import Script, skeleton


@frozen
class Expectations:
    """Answers a run's questions by comparing it with ``fault_free``, if any, under ``mask``."""

    fault_free: Record | None
    mask: Mask

    @classmethod
    def of(
        cls, test: OperatorTest, fault_free: Record | None = None, mask: Mask | None = None
    ) -> "Expectations":
        """Return those of a test. By default only the fields that it ignores are masked."""
        return cls(fault_free, mask or Mask(test.uncompared, given=test.given))

    def matters(self, change: Change) -> bool:
        """Check whether a change alters anything that is compared."""
        return self.mask.matters(change)

    def may_remain(self, key: Key, state: State) -> bool:
        """Check whether an object outlives the user's objects without faults too."""
        return self.mask.may_remain(key, state)

    def difference(self, record: Record) -> str:
        """Describe how the end of a run differs from that of ``fault_free``."""
        if self.fault_free is None:
            return ""
        return next(map(str, self.mask.compare(record, self.fault_free)), "")

    def expecting(self, record: Record) -> "Expectations":
        """Return the expectations for which ``record`` is the fault-free run."""
        return Expectations(record, self.mask.learn_volatile([record]))

    def loss(self, record: Record, test: OperatorTest) -> str:
        """Describe an object that the operator deleted more often than without faults."""
        if self.fault_free is None:
            return ""
        lost = loss(record, self.fault_free, len(test.steps), real_time=test.operator.real_time)
        return describe_loss(lost) if lost else ""

    def lack_of_progress(self, record: Record, changed: Collection[str]) -> str:
        """Describe why the operator cannot work on the resources that the steps ``changed``."""
        unmet = lack_of_progress(record, changed)
        return describe_unmet(unmet) if unmet else ""


@accepts_old_keywords
def run_once(
    test: OperatorTest,
    seed: int,
    faults: Sequence[InjectionPoint] = (),
    fault_free: Record | None = None,
    mask: Mask | None = None,
    *,
    timing: Timing | None = None,
    schedule: int = 0,
) -> Record:
    """Run a test once, up to its first violation that is more than a warning.

    Args:
        test: The operator and its scenario.
        seed: Decides the whole run on virtual time.
        faults: The faults to inject.
        fault_free: The run whose final state this one must reach.
        mask: The fields that are not compared.
        timing: The waits; by default those of ``fault_free``. A run with neither lingers after
            each step, and restarts the operator at the end.
        schedule: Unless it is 0, it seeds short delays of requests and watch events.

    Raises:
        InvalidTest: The API rejects the scenario.
        InvalidConfig: The cluster cannot be made.
    """
    expectations = Expectations.of(test, fault_free, mask)
    return OperatorRun(test, seed, faults, expectations, timing, schedule).execute()


def check_start(test: OperatorTest, first: Record) -> None:
    """Raise InvalidTest if the first fault-free run shows that the operator cannot start."""
    denials = [remark for remark in first.remarks if isinstance(remark, NamespacesDenied)]
    failed = [each for name, each in first.violations.items() if name not in WARNINGS]
    if denials and failed and "alive" not in first.violations and _needs_mounts(test):
        raise StartFailure(
            f"the operator fails without any fault: {failed[0].text}\n"
            f"this machine may be the cause: {denials[0].text}"
        )
    if "alive" in first.violations and first.violations["alive"].step != 0:
        if not first.exited:
            return
        # A slow start may fail only after the first step, without being caused by it.
        timing = evolve(initial_timing(test), final_wait_s=first.lasted_s / test.operator.pace)
        first = run_once(variant(test, []), first.seed, timing=timing)
    if "alive" in first.violations and first.violations["alive"].step == 0:
        raise StartFailure(describe_start_failure(first))


def _needs_mounts(test: OperatorTest) -> bool:
    """Check whether the operator is to find files other than its credentials."""
    deployment = test.deployment
    pod = deployment.pod if deployment else None
    has_volumes = pod and pod["spec"]["containers"][0].get("volumeMounts")
    has_copies = any(map(test.operator.arguments.get, ("copies", "files")))
    return bool(has_copies or has_volumes or (deployment and deployment.files))


def draft_stand_ins(test: OperatorTest) -> tuple[str, int]:
    """Make one run in which every HTTP request is answered, and draft a stand-ins file from it.

    Returns:
        YAML with the test's rules and one for each unmatched call, and the number of the latter.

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
