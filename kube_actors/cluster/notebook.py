"""The HTML that a notebook shows for a running cluster."""

from html import escape

from kube_actors.client.admin_api import ClusterStatus

_NODES_MAX = 20


def status_html(url: str, status: ClusterStatus) -> str:
    """Render the health, the masters, the first nodes and the active faults as a table."""
    rows = [
        (name, "leader" if name == f"master/{status.store.leader}" else "up" if each.up else "down")
        for name, each in status.masters.items()
    ]
    nodes = [(f"node/{n}", "Ready" if e.ready else "NotReady") for n, e in status.nodes.items()]
    rows += nodes[:_NODES_MAX]
    if len(nodes) > _NODES_MAX:
        rows.append(("…", f"{len(nodes) - _NODES_MAX} more nodes"))
    rows += [(f"fault {number}", text) for number, text in status.faults.items()]
    body = "".join(f"<tr><th>{escape(a)}</th><td>{escape(b)}</td></tr>" for a, b in rows)
    title = f"<b>kube_actors</b> <code>{escape(url)}</code><br>{escape(status.headline)}"
    return f"<div>{title}<table>{body}</table></div>"
