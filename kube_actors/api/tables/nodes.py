"""Table columns of nodes, namespaces, events, leases and resource limits."""

from kube_actors.api.quantities import parse_quantity
from kube_actors.api.tables.durations import age, since
from kube_actors.api.tables.formatting import (
    NONE,
    UNKNOWN,
    Object,
    meta,
    name,
    number,
    spec,
    status,
)
from kube_actors.api.tables.printer import Printer, Row

_ROLE_PREFIX = "node-role.kubernetes.io/"
_ROLE = "kubernetes.io/role"


def node_status(node: Object) -> str:
    """Return a node's STATUS: Ready, NotReady or Unknown, plus SchedulingDisabled if cordoned."""
    words = [
        "Ready" if each.get("status") == "True" else "NotReady"
        for each in status(node).get("conditions") or ()
        if each.get("type") == "Ready"
    ]
    words = words or ["Unknown"]
    if spec(node).get("unschedulable"):
        words.append("SchedulingDisabled")
    return ",".join(words)


def _roles(node: Object) -> str:
    roles: dict[str, None] = {}
    for key, value in (meta(node).get("labels") or {}).items():
        if key.startswith(_ROLE_PREFIX) and key != _ROLE_PREFIX:
            roles[key.removeprefix(_ROLE_PREFIX)] = None
        elif key == _ROLE and value:
            roles[value] = None
    return ",".join(sorted(roles)) or NONE


def _address(node: Object, type_: str) -> str:
    for each in status(node).get("addresses") or ():
        if each.get("type") == type_:
            return str(each.get("address"))
    return NONE


def _node(obj: Object, now_s: float) -> Row:
    info = status(obj).get("nodeInfo") or {}
    return {
        "Name": name(obj),
        "Status": node_status(obj),
        "Roles": _roles(obj),
        "Age": age(obj, now_s),
        "Version": info.get("kubeletVersion", ""),
        "+Internal-IP": _address(obj, "InternalIP"),
        "+External-IP": _address(obj, "ExternalIP"),
        "+OS-Image": info.get("osImage") or UNKNOWN,
        "+Kernel-Version": info.get("kernelVersion") or UNKNOWN,
        "+Container-Runtime": info.get("containerRuntimeVersion") or UNKNOWN,
    }


def _namespace(obj: Object, now_s: float) -> Row:
    return {"Name": name(obj), "Status": status(obj).get("phase", ""), "Age": age(obj, now_s)}


def _event_source(obj: Object) -> str:
    source = obj.get("source") or obj.get("deprecatedSource") or {}
    component = source.get("component") or obj.get("reportingComponent")
    component = component or obj.get("reportingController") or ""
    host = source.get("host") or ("" if source.get("component") else obj.get("reportingInstance"))
    return f"{component}, {host}" if host else str(component)


def _event(obj: Object, now_s: float) -> Row:
    """Return the cells of a core or ``events.k8s.io`` Event; their field names differ."""
    first = obj.get("firstTimestamp") or obj.get("deprecatedFirstTimestamp") or obj.get("eventTime")
    last = obj.get("lastTimestamp") or obj.get("deprecatedLastTimestamp") or first
    count = number(obj, "count") or number(obj, "deprecatedCount") or 1
    series = obj.get("series")
    if series:
        last, count = series.get("lastObservedTime"), number(series, "count")
    about = obj.get("involvedObject") or obj.get("regarding") or {}
    kind = str(about.get("kind", "")).lower()
    return {
        "Last Seen": since(last, now_s),
        "Type": obj.get("type", ""),
        "Reason": obj.get("reason", ""),
        "Object": f"{kind}/{about['name']}" if about.get("name") else kind,
        "+Subobject": about.get("fieldPath", ""),
        "+Source": _event_source(obj),
        "Message": str(obj.get("message") or obj.get("note") or "").strip(),
        "+First Seen": since(first, now_s),
        "+Count:integer": count,
        "+Name": name(obj),
    }


def _lease(obj: Object, now_s: float) -> Row:
    return {
        "Name": name(obj),
        "Holder": spec(obj).get("holderIdentity") or "",
        "Age": age(obj, now_s),
    }


def _priority_class(obj: Object, now_s: float) -> Row:
    return {
        "Name": name(obj),
        "Value:integer": number(obj, "value"),
        "Global-Default:boolean": bool(obj.get("globalDefault")),
        "Age": age(obj, now_s),
        "PreemptionPolicy": obj.get("preemptionPolicy", ""),
    }


def _disruption_budget(obj: Object, now_s: float) -> Row:
    bounds = [spec(obj).get(each) for each in ("minAvailable", "maxUnavailable")]
    least, most = ["N/A" if each is None else str(each) for each in bounds]
    return {
        "Name": name(obj),
        "Min Available": least,
        "Max Unavailable": most,
        "Allowed Disruptions:integer": number(status(obj), "disruptionsAllowed"),
        "Age": age(obj, now_s),
    }


def _quota(obj: Object, now_s: float) -> Row:
    used = status(obj).get("used") or {}
    requests: list[str] = []
    limits: list[str] = []
    for resource, hard in sorted((status(obj).get("hard") or {}).items()):
        text = f"{resource}: {used.get(resource, '0')}/{hard}"
        (limits if resource.startswith("limits") else requests).append(text)
    return {
        "Name": name(obj),
        "Request": ", ".join(requests),
        "Limit": ", ".join(limits),
        "Age": age(obj, now_s),
    }


def _runtime_class(obj: Object, now_s: float) -> Row:
    return {"Name": name(obj), "Handler": obj.get("handler", ""), "Age": age(obj, now_s)}


def _usage(obj: Object, now_s: float) -> Row:
    """Return the cells of node or pod metrics; a pod's containers are summed."""
    used = [each.get("usage") or {} for each in obj.get("containers") or (obj,)]
    cpu, memory = [
        str(sum((parse_quantity(each.get(resource, "0")) for each in used), parse_quantity("0")))
        for resource in ("cpu", "memory")
    ]
    return {"Name": name(obj), "CPU": cpu, "Memory": memory, "Window": obj.get("window", "")}


_USAGE = Printer.of(_usage)
_EVENT = Printer.of(_event)
PRINTERS = {
    ("", "nodes"): Printer.of(_node),
    ("metrics.k8s.io", "nodes"): _USAGE,
    ("metrics.k8s.io", "pods"): _USAGE,
    ("", "namespaces"): Printer.of(_namespace),
    ("", "events"): _EVENT,
    ("events.k8s.io", "events"): _EVENT,
    ("coordination.k8s.io", "leases"): Printer.of(_lease),
    ("scheduling.k8s.io", "priorityclasses"): Printer.of(_priority_class),
    ("policy", "poddisruptionbudgets"): Printer.of(_disruption_budget),
    ("", "resourcequotas"): Printer.of(_quota),
    ("node.k8s.io", "runtimeclasses"): Printer.of(_runtime_class),
}
