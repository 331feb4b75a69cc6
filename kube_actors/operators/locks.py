"""Reads the locks of leader election: Leases, and the ConfigMaps or Endpoints of older clients."""

import json
from typing import Final

from kube_actors.api import Object

_LEADER: Final = "control-plane.alpha.kubernetes.io/leader"


def lock_duration_s(obj: Object) -> float:
    """Return for how long the holder of a lock may keep it unrenewed; 0 for other objects."""
    annotation = (obj.get("metadata", {}).get("annotations") or {}).get(_LEADER)
    if not annotation and obj.get("kind") != "Lease":
        return 0.0
    try:
        lock = json.loads(annotation) if annotation else obj["spec"]
        return float(lock["leaseDurationSeconds"])
    except (ValueError, TypeError, KeyError):
        return 0.0
