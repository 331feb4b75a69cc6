"""``Mix``: the settings of a generated run, and the sources of its faults."""

from collections.abc import Collection, Mapping

from attrs import frozen

from kube_actors import faults


@frozen
class Rule:
    """One source of faults in a run.

    Attributes:
        fault: The name of the fault.
        trigger: The event that it follows, such as ``write`` or ``send vote``; or ``time``.
        target: ``subject`` (the node of that event), ``leader``, ``any`` or ``several``. With
            ``victim``, the rule follows only the events of one node.
        lasts_s: The mean duration of a fault.
        gap_s: The mean time from the end of a fault until the rule waits for its trigger again.
        lag_s: The longest time from the trigger to the fault.
        message: The kind of message that ``redeliver`` replays; all if it is empty.
    """

    fault: str
    trigger: str
    target: str
    lasts_s: float
    gap_s: float
    lag_s: float = 0.0
    message: str = ""


@frozen
class Rotation:
    """Keeps a minority cut off, and moves the cut at critical moments.

    Each decision then rests on a bare quorum that shares one node with the next, so whatever that
    node forgets or gets wrong has consequences.

    Attributes:
        cuts: The faults that cut a minority off: ``partition``, or ``hold`` to deliver late.
        triggers: The probability with which each event moves the cut.
        dwell_s: The mean time for which a cut ignores the frequent events.
        restarts: The probability that the quorum's nodes restart when the cut moves.
        restart_faults: The faults that restart them.
    """

    cuts: tuple[str, ...]
    triggers: Mapping[str, float]
    dwell_s: float
    restarts: float
    restart_faults: tuple[str, ...]


@frozen
class Policy:
    """The habits of the adversary in one run.

    Attributes:
        seed: Decides to which kinds of step it reacts, and how.
        density: The share of the kinds of step to which it reacts.
        actions: The probability that a reaction includes each action.
        shapes: The shapes of network among which it chooses.
        slow_kind: A kind of message that is very late throughout, or empty.
        changes: The number of times that it changes the network.
        holds: The share of cuts that deliver their messages late instead of losing them.
        dwell_s: The usual time after which it changes the network in any case.
        faults: The names of the faults that it may use.
        messages: The protocol's kinds of message.
    """

    seed: int
    density: float
    actions: Mapping[str, float]
    holds: float
    dwell_s: float
    faults: Collection[str]
    messages: tuple[str, ...]
    shapes: tuple[str, ...]
    slow_kind: str = ""
    changes: int = 100


@frozen
class Mix:
    """The settings of a run, the faults that last through its faulty phase, and their sources.

    Attributes:
        ends_with_cut: After the other faults, some links outside a majority are cut for good.
        prefix: The faults of an earlier run, which this one repeats up to ``start_s``.
        variant: Gives the sources other random numbers than in that run; 0 for a seed's own run.
    """

    overrides: faults.RunSetup
    background: tuple[faults.Fault, ...]
    rules: tuple[Rule, ...]
    rotation: Rotation | None
    timeout_s: float
    faults_end_s: float
    policy: Policy | None = None
    ends_with_cut: bool = False
    prefix: tuple[faults.Entry, ...] = ()
    start_s: float = 0.0
    variant: int = 0
