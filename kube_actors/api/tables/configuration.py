"""The ``kubectl get`` table columns of configuration, RBAC and storage kinds."""

from kube_actors.api.conditions import find_condition
from kube_actors.api.tables.durations import age
from kube_actors.api.tables.formatting import (
    NONE,
    UNSET,
    Object,
    labels_text,
    meta,
    name,
    spec,
    status,
)
from kube_actors.api.tables.printer import Printer, Row

_MODES = {
    "ReadWriteOnce": "RWO",
    "ReadOnlyMany": "ROX",
    "ReadWriteMany": "RWX",
    "ReadWriteOncePod": "RWOP",
}
_DEFAULT_CLASS = (
    "storageclass.kubernetes.io/is-default-class",
    "storageclass.beta.kubernetes.io/is-default-class",
)


def _config_map(obj: Object, now_s: float) -> Row:
    count = len(obj.get("data") or ()) + len(obj.get("binaryData") or ())
    return {"Name": name(obj), "Data:integer": count, "Age": age(obj, now_s)}


def _secret(obj: Object, now_s: float) -> Row:
    return {
        "Name": name(obj),
        "Type": obj.get("type", ""),
        "Data:integer": len(obj.get("data") or ()),
        "Age": age(obj, now_s),
    }


def _service_account(obj: Object, now_s: float) -> Row:
    return {
        "Name": name(obj),
        "Secrets:integer": len(obj.get("secrets") or ()),
        "Age": age(obj, now_s),
    }


def _created(obj: Object, now_s: float) -> Row:
    return {"Name": name(obj), "Created At": meta(obj).get("creationTimestamp") or "<unknown>"}


def _binding(obj: Object, now_s: float) -> Row:
    role = obj.get("roleRef") or {}
    subjects: dict[str, list[str]] = {"User": [], "Group": [], "ServiceAccount": []}
    for each in obj.get("subjects") or ():
        kind, who = each.get("kind", ""), str(each.get("name", ""))
        if kind == "ServiceAccount":
            who = f"{each.get('namespace', '')}/{who}"
        subjects.setdefault(kind, []).append(who)
    shown = {f"+{each}s": ", ".join(subjects[each]) for each in ("User", "Group", "ServiceAccount")}
    reference = f"{role.get('kind', '')}/{role.get('name', '')}"
    return {"Name": name(obj), "Role": reference, "Age": age(obj, now_s), **shown}


def _modes(found: Object) -> str:
    given = dict.fromkeys(found.get("accessModes") or ())
    return ",".join(short for mode, short in _MODES.items() if mode in given)


def _class_of(found: Object, obj: Object, key: str) -> str:
    beta = (meta(obj).get("annotations") or {}).get("volume.beta.kubernetes.io/storage-class")
    return str(beta or found.get(key) or "")


def _phase(obj: Object) -> str:
    return "Terminating" if meta(obj).get("deletionTimestamp") else status(obj).get("phase", "")


def _volume(obj: Object, now_s: float) -> Row:
    claim = spec(obj).get("claimRef")
    return {
        "Name": name(obj),
        "Capacity": (spec(obj).get("capacity") or {}).get("storage", "0"),
        "Access Modes": _modes(spec(obj)),
        "Reclaim Policy": spec(obj).get("persistentVolumeReclaimPolicy", ""),
        "Status": _phase(obj),
        "Claim": f"{claim.get('namespace', '')}/{claim.get('name', '')}" if claim else "",
        "StorageClass": _class_of(spec(obj), obj, "storageClassName"),
        "VolumeAttributesClass": spec(obj).get("volumeAttributesClassName") or UNSET,
        "Reason": status(obj).get("reason", ""),
        "Age": age(obj, now_s),
        "+VolumeMode": spec(obj).get("volumeMode") or UNSET,
    }


def _claim(obj: Object, now_s: float) -> Row:
    bound = bool(spec(obj).get("volumeName"))
    capacity = (status(obj).get("capacity") or {}).get("storage", "0") if bound else ""
    return {
        "Name": name(obj),
        "Status": _phase(obj),
        "Volume": spec(obj).get("volumeName", ""),
        "Capacity": capacity,
        "Access Modes": _modes(status(obj)) if bound else "",
        "StorageClass": _class_of(spec(obj), obj, "storageClassName"),
        "VolumeAttributesClass": spec(obj).get("volumeAttributesClassName") or UNSET,
        "Age": age(obj, now_s),
        "+VolumeMode": spec(obj).get("volumeMode") or UNSET,
    }


def _storage_class(obj: Object, now_s: float) -> Row:
    annotations = meta(obj).get("annotations") or {}
    default = any(annotations.get(each) == "true" for each in _DEFAULT_CLASS)
    return {
        "Name": f"{name(obj)} (default)" if default else name(obj),
        "Provisioner": obj.get("provisioner", ""),
        "ReclaimPolicy": obj.get("reclaimPolicy") or "Delete",
        "VolumeBindingMode": obj.get("volumeBindingMode") or "Immediate",
        "AllowVolumeExpansion:boolean": bool(obj.get("allowVolumeExpansion")),
        "Age": age(obj, now_s),
    }


def _attachment(obj: Object, now_s: float) -> Row:
    source = (spec(obj).get("source") or {}).get("persistentVolumeName", "")
    return {
        "Name": name(obj),
        "Attacher": spec(obj).get("attacher", ""),
        "PV": source,
        "Node": spec(obj).get("nodeName", ""),
        "Attached:boolean": bool(status(obj).get("attached")),
        "Age": age(obj, now_s),
    }


def _webhooks(obj: Object, now_s: float) -> Row:
    return {
        "Name": name(obj),
        "Webhooks:integer": len(obj.get("webhooks") or ()),
        "Age": age(obj, now_s),
    }


def _csi_driver(obj: Object, now_s: float) -> Row:
    found = spec(obj)
    audiences = [str(each.get("audience", "")) for each in found.get("tokenRequests") or ()]
    return {
        "Name": name(obj),
        "AttachRequired:boolean": bool(found.get("attachRequired", True)),
        "PodInfoOnMount:boolean": bool(found.get("podInfoOnMount")),
        "StorageCapacity:boolean": bool(found.get("storageCapacity")),
        "TokenRequests": ",".join(audiences) or UNSET,
        "RequiresRepublish:boolean": bool(found.get("requiresRepublish")),
        "Modes": ",".join(found.get("volumeLifecycleModes") or ()) or NONE,
        "Age": age(obj, now_s),
    }


def _csi_node(obj: Object, now_s: float) -> Row:
    return {
        "Name": name(obj),
        "Drivers:integer": len(spec(obj).get("drivers") or ()),
        "Age": age(obj, now_s),
    }


def _attributes_class(obj: Object, now_s: float) -> Row:
    return {"Name": name(obj), "DriverName": obj.get("driverName", ""), "Age": age(obj, now_s)}


def _capacity(obj: Object, now_s: float) -> Row:
    return {
        "Name": name(obj),
        "StorageClassName": obj.get("storageClassName", ""),
        "Capacity": obj.get("capacity") or UNSET,
    }


def _component(obj: Object, now_s: float) -> Row:
    found = find_condition(obj.get("conditions"), "Healthy") or {}
    word = {"True": "Healthy", "False": "Unhealthy"}.get(str(found.get("status")), "Unknown")
    return {
        "Name": name(obj),
        "Status": word,
        "Message": found.get("message", ""),
        "Error": found.get("error", ""),
    }


def _api_service(obj: Object, now_s: float) -> Row:
    service = spec(obj).get("service")
    where = f"{service.get('namespace')}/{service.get('name')}" if service else "Local"
    available = "Unknown"
    for each in status(obj).get("conditions") or ():
        if each.get("type") == "Available":
            available = str(each.get("status"))
            if available != "True":
                available += f" ({each.get('reason')})"
    return {"Name": name(obj), "Service": where, "Available": available, "Age": age(obj, now_s)}


def _trust_bundle(obj: Object, now_s: float) -> Row:
    return {"Name": name(obj), "SignerName": spec(obj).get("signerName") or NONE}


def _pod_certificate_request(obj: Object, now_s: float) -> Row:
    found = spec(obj)
    states = ["Pending", *(each.get("type") for each in status(obj).get("conditions") or ())]
    return {
        "Name": name(obj),
        "PodName": found.get("podName", ""),
        "ServiceAccountName": found.get("serviceAccountName", ""),
        "NodeName": found.get("nodeName", ""),
        "SignerName": found.get("signerName", ""),
        "State": states[-1],
        "+UnverifiedUserAnnotations": labels_text(found.get("unverifiedUserAnnotations")),
    }


def _migration(obj: Object, now_s: float) -> Row:
    resource = spec(obj).get("resource") or {}
    return {
        "Name": name(obj),
        "Resource": f"{resource.get('resource', '')}.{resource.get('group', '')}".rstrip("."),
    }


def _signing_request(obj: Object, now_s: float) -> Row:
    found = spec(obj)
    words = [str(each.get("type")) for each in status(obj).get("conditions") or ()]
    if status(obj).get("certificate"):
        words.append("Issued")
    seconds = found.get("expirationSeconds")
    return {
        "Name": name(obj),
        "Age": age(obj, now_s),
        "SignerName": found.get("signerName") or NONE,
        "Requestor": found.get("username", ""),
        "RequestedDuration": NONE if seconds is None else f"{seconds}s",
        "Condition": ",".join(words) or "Pending",
    }


_CREATED = Printer.of(_created)
_WEBHOOKS = Printer.of(_webhooks)
_BINDING = Printer.of(_binding)
PRINTERS = {
    ("", "configmaps"): Printer.of(_config_map),
    ("", "secrets"): Printer.of(_secret),
    ("", "serviceaccounts"): Printer.of(_service_account),
    ("", "limitranges"): _CREATED,
    ("rbac.authorization.k8s.io", "roles"): _CREATED,
    ("rbac.authorization.k8s.io", "clusterroles"): _CREATED,
    ("rbac.authorization.k8s.io", "rolebindings"): _BINDING,
    ("rbac.authorization.k8s.io", "clusterrolebindings"): _BINDING,
    ("apiextensions.k8s.io", "customresourcedefinitions"): _CREATED,
    ("apiregistration.k8s.io", "apiservices"): Printer.of(_api_service),
    ("admissionregistration.k8s.io", "mutatingwebhookconfigurations"): _WEBHOOKS,
    ("admissionregistration.k8s.io", "validatingwebhookconfigurations"): _WEBHOOKS,
    ("certificates.k8s.io", "clustertrustbundles"): Printer.of(_trust_bundle),
    ("certificates.k8s.io", "podcertificaterequests"): Printer.of(_pod_certificate_request),
    ("storagemigration.k8s.io", "storageversionmigrations"): Printer.of(_migration),
    ("certificates.k8s.io", "certificatesigningrequests"): Printer.of(_signing_request),
    ("", "persistentvolumes"): Printer.of(_volume),
    ("", "persistentvolumeclaims"): Printer.of(_claim),
    ("storage.k8s.io", "storageclasses"): Printer.of(_storage_class),
    ("storage.k8s.io", "volumeattachments"): Printer.of(_attachment),
    ("storage.k8s.io", "csidrivers"): Printer.of(_csi_driver),
    ("storage.k8s.io", "csinodes"): Printer.of(_csi_node),
    ("storage.k8s.io", "csistoragecapacities"): Printer.of(_capacity),
    ("storage.k8s.io", "volumeattributesclasses"): Printer.of(_attributes_class),
    ("", "componentstatuses"): Printer.of(_component),
}
