"""Cell formatting shared by printers: selectors, labels, containers, truncated lists."""

from collections.abc import Mapping, Sequence
from typing import Any

from kube_actors.api.errors import StatusError
from kube_actors.api.selectors import from_label_selector

NONE = "<none>"
UNSET = "<unset>"
UNKNOWN = "<unknown>"
Object = dict[str, Any]


def meta(obj: Object) -> Object:
    """Return an object's ``metadata``, or an empty dictionary if it has none."""
    found: Object = obj.get("metadata") or {}
    return found


def spec(obj: Object) -> Object:
    """Return an object's ``spec``, or an empty dictionary if it has none."""
    found: Object = obj.get("spec") or {}
    return found


def status(obj: Object) -> Object:
    """Return an object's ``status``, or an empty dictionary if it has none."""
    found: Object = obj.get("status") or {}
    return found


def name(obj: Object) -> str:
    """Return the object's name, empty if it has none."""
    return str(meta(obj).get("name", ""))


def number(found: Mapping[str, Any], field: str, default: int = 0) -> int:
    """Return an integer field, or ``default`` if it is missing or null."""
    value = found.get(field)
    return default if value is None else int(value)


def labels_text(labels: Mapping[str, str] | None) -> str:
    """Format labels as ``a=b,c=d``, sorted by key; ``<none>`` if there are none."""
    return ",".join(f"{key}={value}" for key, value in sorted((labels or {}).items())) or NONE


def selector_text(selector: Mapping[str, Any] | None) -> str:
    """Format a LabelSelector in the syntax of ``kubectl -l``."""
    try:
        return str(from_label_selector(selector)) or NONE
    except StatusError:
        return "<error>"


def pod_template(obj: Object) -> Object:
    """Return the pod template of a workload, empty if there is none."""
    template: Object = spec(obj).get("template") or {}
    return template


def containers_and_images(pod: Object) -> tuple[str, str]:
    """Return the comma-separated container names and images of a pod or pod template."""
    found = spec(pod).get("containers") or ()
    names = ",".join(str(each.get("name", "")) for each in found)
    images = ",".join(str(each.get("image", "")) for each in found)
    return names, images


def cut_short(listed: Sequence[str], most: int, empty: str = NONE) -> str:
    """Join the first ``most`` items, and append ``+ N more...`` if there are more."""
    if not listed:
        return empty
    shown = ",".join(listed[:most])
    return f"{shown} + {len(listed) - most} more..." if len(listed) > most else shown
