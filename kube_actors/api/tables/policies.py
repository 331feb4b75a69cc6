"""The ``kubectl get`` table columns of admission policies, flow control and DRA kinds."""

from kube_actors.api.tables.durations import age, since
from kube_actors.api.tables.formatting import (
    NONE,
    UNSET,
    Object,
    meta,
    name,
    selector_text,
    spec,
    status,
)
from kube_actors.api.tables.printer import Printer, Row


def _policy(counted: str) -> Printer:
    def cells(obj: Object, now_s: float) -> Row:
        found = spec(obj).get("paramKind")
        kind = f"{found.get('apiVersion', '')}/{found.get('kind', '')}" if found else UNSET
        return {
            "Name": name(obj),
            f"{counted.title()}:integer": len(spec(obj).get(counted) or ()),
            "ParamKind": kind,
            "Age": age(obj, now_s),
        }

    return Printer.of(cells)


def _policy_binding(obj: Object, now_s: float) -> Row:
    reference = spec(obj).get("paramRef") or {}
    shown = UNSET
    if reference.get("name"):
        shown = f"{reference.get('namespace') or '*'}/{reference['name']}"
    elif reference.get("selector") is not None:
        shown = selector_text(reference["selector"])
    return {
        "Name": name(obj),
        "PolicyName": spec(obj).get("policyName", ""),
        "ParamRef": shown,
        "Age": age(obj, now_s),
    }


def _flow_schema(obj: Object, now_s: float) -> Row:
    dangling = "?"
    for each in status(obj).get("conditions") or ():
        if each.get("type") == "Dangling":
            dangling = str(each.get("status"))
    return {
        "Name": name(obj),
        "PriorityLevel": (spec(obj).get("priorityLevelConfiguration") or {}).get("name") or NONE,
        "MatchingPrecedence:integer": spec(obj).get("matchingPrecedence", 0),
        "DistinguisherMethod": (spec(obj).get("distinguisherMethod") or {}).get("type") or NONE,
        "Age": age(obj, now_s),
        "MissingPL": dangling,
    }


def _priority_level(obj: Object, now_s: float) -> Row:
    shares = queues = hand = length = NONE
    level = spec(obj).get("limited") or spec(obj).get("exempt") or {}
    if level.get("nominalConcurrencyShares") is not None:
        shares = str(level["nominalConcurrencyShares"])
    queuing = (level.get("limitResponse") or {}).get("queuing")
    if queuing:
        queues, hand, length = (
            str(queuing.get(field, 0)) for field in ("queues", "handSize", "queueLengthLimit")
        )
    return {
        "Name": name(obj),
        "Type": spec(obj).get("type", ""),
        "NominalConcurrencyShares": shares,
        "Queues": queues,
        "HandSize": hand,
        "QueueLengthLimit": length,
        "Age": age(obj, now_s),
    }


def _claim_state(obj: Object) -> str:
    words = ["deleted"] if meta(obj).get("deletionTimestamp") else []
    if status(obj).get("allocation") is None:
        return ",".join([*words, "pending"])
    words.append("allocated")
    if status(obj).get("reservedFor"):
        words.append("reserved")
    return ",".join(words)


def _resource_claim(obj: Object, now_s: float) -> Row:
    return {"Name": name(obj), "State": _claim_state(obj), "Age": age(obj, now_s)}


def _resource_slice(obj: Object, now_s: float) -> Row:
    found = spec(obj)
    pool = (found.get("pool") or {}).get("name", "")
    return {
        "Name": name(obj),
        "Node": found.get("nodeName", ""),
        "Driver": found.get("driver", ""),
        "Pool": pool,
        "Age": age(obj, now_s),
    }


def _taint_rule(obj: Object, now_s: float) -> Row:
    taint = spec(obj).get("taint") or {}
    return {
        "Name": name(obj),
        "Key": taint.get("key", ""),
        "Value": taint.get("value", ""),
        "Effect": taint.get("effect", ""),
        "TimeAdded": since(taint.get("timeAdded"), now_s),
        "Age": age(obj, now_s),
    }


_ADMISSION = "admissionregistration.k8s.io"
_FLOW = "flowcontrol.apiserver.k8s.io"
_BINDING = Printer.of(_policy_binding)
PRINTERS = {
    (_ADMISSION, "validatingadmissionpolicies"): _policy("validations"),
    (_ADMISSION, "mutatingadmissionpolicies"): _policy("mutations"),
    (_ADMISSION, "validatingadmissionpolicybindings"): _BINDING,
    (_ADMISSION, "mutatingadmissionpolicybindings"): _BINDING,
    (_FLOW, "flowschemas"): Printer.of(_flow_schema),
    (_FLOW, "prioritylevelconfigurations"): Printer.of(_priority_level),
    ("resource.k8s.io", "devicetaintrules"): Printer.of(_taint_rule),
    ("resource.k8s.io", "resourceclaims"): Printer.of(_resource_claim),
    ("resource.k8s.io", "resourceslices"): Printer.of(_resource_slice),
}
