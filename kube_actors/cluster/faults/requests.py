"""Carries out the debug API's requests to inject and heal faults of the catalogue."""

from typing import Any

from kube_actors.cluster.faults.methods import Faults
from kube_actors.debug import FaultChange
from kube_actors.faults import fault_from_data


def change_faults(faults: Faults, change: FaultChange) -> dict[str, Any]:
    """Inject a fault and return its handle as JSON data, or heal faults and return their ids.

    Raises ValueError or UnknownTarget, and then changes nothing.
    """
    if (change.inject is None) == (not change.heal):
        raise ValueError("give either a fault to inject or the ids of faults to heal")
    if change.inject is not None:
        return faults.inject(fault_from_data(change.inject), change.for_s).to_data()
    faults.heal(*change.heal)
    return {"healed": list(change.heal)}
