"""Checks before the first run that the plan's power cuts and disk faults can be injected."""

from kube_actors.api.storage import FUSE_PROVISIONER
from kube_actors.chaos.plan import (
    CORRUPTION,
    DISK_POINT,
    Plan,
    is_wanted,
    named_disk_faults,
    point_faults,
)
from kube_actors.chaos.record import NoDisks
from kube_actors.chaos.report import describe_no_disks
from kube_actors.chaos.run.real_pods import disks_of
from kube_actors.client import objects_of
from kube_actors.host.features import FUSE


def check_disks(plan: Plan) -> str:
    """Return a warning that names the disk faults and power cuts that cannot be injected, or "".

    Raises:
        ValueError: The plan names a disk fault that cannot be injected into the application's pods.
    """
    if CORRUPTION in plan.faults and not plan.real_time:
        raise ValueError(f"--fault {CORRUPTION} needs real pods: add --skip-idle")
    if DISK_POINT in plan.faults and not point_faults(plan):
        problem = f"--fault {DISK_POINT} needs real pods on skipped time, and a check of data"
        raise ValueError(f"{problem}: add --skip-idle, and --client or --requests")
    if DISK_POINT in plan.faults and FUSE.lack():
        raise ValueError(f"--fault {DISK_POINT} needs FUSE: {FUSE.obstacle()}")
    missing = sorted(named_disk_faults(plan) - {CORRUPTION})
    # Without a claim, --fault means the disks of the cluster's own store.
    has_claims = any(
        obj["kind"] == "PersistentVolumeClaim" or "volumeClaimTemplates" in str(obj.get("spec"))
        for obj in objects_of(plan.manifests)
    )
    if not (plan.real_time and has_claims and (missing or plan.checks_data)):
        return ""
    if (disks := disks_of(plan)) in (None, FUSE_PROVISIONER):
        return ""
    obstacle = disks if isinstance(disks, NoDisks) else None
    if not (obstacle or missing):
        lacks_points = point_faults(plan) and plan.schedule is None and FUSE.lack()
        return f"crash points left out; they need FUSE: {FUSE.obstacle()}" if lacks_points else ""
    why = describe_no_disks(obstacle) if obstacle else f"they need FUSE: {FUSE.obstacle()}"
    if missing and "disk" not in plan.faults:
        raise ValueError(f"{', '.join(missing)} cannot reach these pods; {why}")
    wanted = [each.fault.name for each in plan.schedule.entries] if plan.schedule else plan.faults
    if obstacle and plan.checks_data and is_wanted("kill", wanted):
        missing.insert(0, "power cuts (killing a node only restarts it, and loses no data)")
    return f"faults left out: {', '.join(missing)}; {why}" if missing else ""
