"""Words the warnings about one run: where it differed from its plan or a real cluster. Pure."""

from collections.abc import Iterator
from typing import Final, NamedTuple, assert_never

from kube_actors.api.storage import SIMULATED_VOLUMES
from kube_actors.chaos.judge.exemptions import REFUSED_UPGRADE
from kube_actors.chaos.judge.findings import RunVerdict
from kube_actors.chaos.judge.own_events import CLUSTER_NOTICES
from kube_actors.chaos.plan import (
    DEFAULT_CLASS,
    Plan,
    defined_workloads,
    has_upgrade,
)
from kube_actors.chaos.record import (
    HookFails,
    LeftOutTest,
    Misplaced,
    NoDisks,
    Notice,
    Record,
    ScriptedProbe,
    SimulatedClass,
    SparedVolume,
    Unloaded,
    UnreadWorkload,
)
from kube_actors.chaos.report.missed_points import describe_miss
from kube_actors.chaos.report.wording import (
    describe_rejection,
    describe_stall,
    longest_starvation,
)

_REAL_VOLUMES: Final = {
    "disk": "disk volumes, each on the node of its first pod",
    "directory": "directories, each on the node of its first pod",
    "shared directory": "directories that all nodes share",
}
_NO_DISKS: Final = {
    "real time": "in real time, claims are plain directories",
    "own class": f"the manifests define the StorageClass {DEFAULT_CLASS}",
    "runtime": "disk volumes need the runtime process or oci, with isolation",
    "machine": "disk volumes need ",
    "no check": "without root, claims are plain directories unless the run checks data",
    "no claim": "that volume is not a PersistentVolumeClaim",
    "other class": "its StorageClass does not provide disk volumes",
}


class Remark(NamedTuple):
    """A warning about a run.

    A *detail* does not help the user to choose the next step, so only the page and JSON show it.
    """

    text: str
    is_detail: bool = False


def remarks_on(plan: Plan, record: Record, verdict: RunVerdict) -> tuple[Remark, ...]:
    """Return the warnings about a run."""
    return (
        *map(Remark, _on_the_plan(plan, record)),
        *_on_notes(plan, record),
        *map(Remark, _on_the_run(plan, record)),
        *map(Remark, _on_the_points(record)),
        *map(Remark, _on_the_upgrade(plan, record, verdict)),
        *(Remark(text, is_detail=True) for text in _on_the_machine(record, verdict)),
    )


def _on_notes(plan: Plan, record: Record) -> Iterator[Remark]:
    """Word the record's notes. Volumes that were spared for one reason share one warning."""
    kills = (hit for hit in record.hits if hit.fault.name in ("kill", "crash"))
    has_power_cut = any(record.application.zones.keys() & hit.targets for hit in kills)
    spared: dict[object, list[SparedVolume]] = {}
    for note in record.notes:
        if isinstance(note, ScriptedProbe | LeftOutTest):
            continue  # The verdict has these.
        if not isinstance(note, SparedVolume):
            is_about_machine = isinstance(note, Notice) and note.is_about_machine
            yield Remark(_note(note, plan), is_detail=is_about_machine)
        elif has_power_cut:
            spared.setdefault(note.cause, []).append(note)
    for volumes in spared.values():
        if len(volumes) > 1:
            yield Remark(_spared(f"{len(volumes)} volumes", volumes[0]))
        yield from (Remark(_note(volume, plan), is_detail=len(volumes) > 1) for volume in volumes)


def _on_the_points(record: Record) -> Iterator[str]:
    """Warn of a written schedule's missed points. The sweep has one warning for all its own."""
    if not record.group and (activity := record.disk_activity):
        yield from (describe_miss(point, activity) for point in activity.missed)


def _spared(volumes: str, note: SparedVolume) -> str:
    cause = note.cause
    why = describe_no_disks(cause) if isinstance(cause, NoDisks) else _NO_DISKS[cause]
    return f"killing a node loses no unsynced write in {volumes}: {why}"


def _on_the_machine(record: Record, verdict: RunVerdict) -> Iterator[str]:
    events = record.objects.get("events", ()) if record.real_nodes else ()
    yield from (event["message"] for event in events if event.get("reason") in CLUSTER_NOTICES)
    yield from (describe_stall(*stall) for stall in record.stalls[:1])
    if starvation := longest_starvation(verdict):
        yield starvation[1]


def _on_the_plan(plan: Plan, record: Record) -> Iterator[str]:
    is_one_read = record.writes and not any(read.replica for read in record.writes.before)
    if plan.client and record.groups and is_one_read:
        yield "read() may reach only one member: add read_member(address) to check each member"
    if plan.client and plan.workload and record.groups and not plan.client.takes_address:
        yield "all clients may reach the same member: define connect(address) to spread the clients"
    if plan.client and not plan.workload:
        for name in defined_workloads(plan.client.functions):
            yield f"only write and read are checked; add --model {name} to use the other functions"


def _on_the_run(plan: Plan, record: Record) -> Iterator[str]:
    for each in record.injections:
        # A generated fault may well affect nothing.
        warnings = each.warnings if plan.schedule is not None or record.group else ()
        yield from (f"{each.hit.fault}: {text}" for text in (*warnings, each.refusal) if text)


def _on_the_upgrade(plan: Plan, record: Record, verdict: RunVerdict) -> Iterator[str]:
    stop = record.stop
    if stop and stop.phase == "start" and plan.upgrade_from and has_upgrade(record.schedule):
        yield "the version of --upgrade-from did not start, so the upgrade was not tested"
    is_refused = any(each.exemption == REFUSED_UPGRADE for each in verdict.exempted)
    if stop and isinstance(stop.problem, HookFails) and (is_refused or verdict.untested):
        yield f"the chart's upgrade was not tested: {stop.problem.message}"
    for secret, keys in record.changed_secrets.items() if not plan.upgrade_from else ():
        yield (
            f"each `helm upgrade` generates {', '.join(keys)} of {secret} again; if a pod stores "
            "the old value, set the value yourself, or keep it with `lookup`"
        )


def describe_no_disks(obstacle: NoDisks) -> str:
    """Say why PVCs cannot get volumes that lose unsynced writes in a simulated power cut."""
    return _NO_DISKS[obstacle.cause] + obstacle.lacking


def _note(
    note: Notice | UnreadWorkload | Unloaded | SimulatedClass | Misplaced | SparedVolume,
    plan: Plan,
) -> str:
    match note:
        case Notice(text):
            return text
        case Unloaded(service, ""):
            return f"{service} gets no load: it leads to none of the application's pods"
        case Unloaded():
            return f"{note.service} gets no load: {note.standby} is meant to have no pod"
        case SimulatedClass(name, provisioner, kind):
            volumes = _REAL_VOLUMES.get(kind, f"simulated {kind} volumes")
            if not provisioner:
                return f"the manifests do not define the StorageClass {name}, so it gets {volumes}"
            text = f"{provisioner} does not run, so the StorageClass {name} gets {volumes}"
            hint = f"; its annotation {SIMULATED_VOLUMES} chooses the kind of volume"
            return text if kind in _REAL_VOLUMES else text + hint
        case UnreadWorkload(name, rejection) if plan.workload:
            return (
                f"the pods of {name} do not count as members of the store, "
                f"because operations on them {describe_rejection(rejection)}"
            )
        case UnreadWorkload(name, rejection):
            why = describe_rejection(rejection)
            return f"the pods of {name} are not checked one by one: read_member {why}"
        case Misplaced(name):
            return (
                f"the pods of {name} do not follow the seed's choice of nodes, so a node "
                "fault may miss its pods"
            )
        case SparedVolume(name, volume):
            return _spared(f"the volume {volume} of {name}", note)
        case _:
            assert_never(note)
