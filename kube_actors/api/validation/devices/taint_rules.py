"""Validation of DeviceTaintRules (KEP-5055)."""

from kube_actors.api import names
from kube_actors.api.causes import Causes, Tree
from kube_actors.api.validation.devices.slices import pool_name
from kube_actors.api.validation.numbers import at_most, driver_name, named, one_of
from kube_actors.api.validation.statuses import standard_conditions

_EFFECTS = ("NoExecute", "NoSchedule", "None")
_CONDITIONS_MAX = 8


def taint_rule(obj: Tree) -> Causes:
    """Validate a DeviceTaintRule (``ValidateDeviceTaintRule``)."""
    selector, path = obj["spec"].get("deviceSelector") or {}, "spec.deviceSelector"
    if "driver" in selector:
        faults = list(driver_name(selector["driver"], f"{path}.driver"))
        yield from faults if selector["driver"] else faults[:1]
    if "pool" in selector:
        yield from pool_name(selector["pool"], f"{path}.pool")
    yield from named(selector.get("device"), f"{path}.device", names.dns1123_label)
    taint = obj["spec"]["taint"]
    yield from named(taint["key"], "spec.taint.key", names.qualified_name)
    yield from named(taint.get("value"), "spec.taint.value", names.label_value)
    yield from one_of(taint, "effect", "spec.taint", _EFFECTS, required=True)


def taint_rule_status(new: Tree, old: Tree) -> Causes:
    """Validate the conditions of a DeviceTaintRule."""
    yield from standard_conditions(new["status"])
    yield from at_most(new["status"], "conditions", "status", _CONDITIONS_MAX)
