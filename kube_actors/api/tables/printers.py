"""Registry of table printers by kind."""

from kube_actors.api.kinds import Kind
from kube_actors.api.tables import configuration, networking, nodes, pods, policies, workloads
from kube_actors.api.tables.custom import printer_of_custom
from kube_actors.api.tables.durations import age
from kube_actors.api.tables.formatting import Object, name
from kube_actors.api.tables.printer import Printer, Row


def _name_and_age(obj: Object, now_s: float) -> Row:
    return {"Name": name(obj), "Age": age(obj, now_s)}


GENERIC = Printer.of(_name_and_age)
_PRINTERS: dict[tuple[str, str], Printer] = {
    ("", "pods"): pods.POD,
    **workloads.PRINTERS,
    **networking.PRINTERS,
    **nodes.PRINTERS,
    **configuration.PRINTERS,
    **policies.PRINTERS,
}


def printer_of(kind: Kind) -> Printer:
    """Return the table printer of a kind; the fallback prints name and age."""
    if kind.custom is not None and kind.definition is not None:
        known: Printer | None = kind.definition.derived.get("printer")
        if known is None:
            known = kind.definition.derived["printer"] = printer_of_custom(kind.custom)
        return known
    return _PRINTERS.get((kind.group, kind.plural), GENERIC)
