"""Carries out the debug API's requests to inject and heal faults."""

from typing import Any

from kube_actors.client.admin_api import ChaosVerb, FaultChange
from kube_actors.cluster.faults.methods import Faults
from kube_actors.faults import fault_from_data


def change_faults(faults: Faults, change: FaultChange) -> dict[str, Any]:
    """Inject a fault and return its handle as JSON data, or heal faults and return theirs.

    Raises ValueError or UnknownTarget, and then changes nothing.
    """
    if (change.inject is None) == (not change.heal):
        raise ValueError("give either a fault to inject or the ids of faults to heal")
    if change.inject is not None:
        return faults.inject(fault_from_data(change.inject), change.for_s).to_data()
    handles = [handle for handle in faults.active if handle.id in change.heal]
    faults.heal(*change.heal)
    return {"healed": list(change.heal), "handles": [handle.to_data() for handle in handles]}


def run_verb(faults: Faults, request: ChaosVerb) -> dict[str, Any]:
    """Carry out ``chaos heal`` or a button of the dashboard or ``top``, and return the request.

    Raises ValueError or UnknownTarget, and then changes nothing.
    """
    match request.verb, request.targets:
        case "heal", ():
            faults.heal()
        case "kill", (_, *_):
            faults.kill(request.targets)
        case "revive", (_, *_):
            faults.revive(request.targets)
        case "partition", (_, *_):
            faults.partition(*request.targets)
        case _:
            raise ValueError("use kill, revive or partition with targets, or heal without any")
    return {"verb": request.verb, "targets": list(request.targets)}
