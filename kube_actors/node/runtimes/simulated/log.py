"""The log of a simulated container: one line for its start and one for its exit."""

from kube_actors.node.runtimes.protocol import ContainerStatus, LogQuery
from kube_actors.node.timestamps import format_log_timestamp


def log_lines(run: ContainerStatus, query: LogQuery) -> list[bytes]:
    """Return the container's log lines so far, filtered by ``query``."""
    entries = (
        (run.started_at, f"simulated {run.image} started"),
        (run.finished_at, f"exited with {run.exit_code}"),
    )
    lines = [
        (f"{format_log_timestamp(at)} {text}\n" if query.timestamps else f"{text}\n").encode()
        for at, text in entries
        if at and at >= query.since
    ]
    kept = lines[max(0, len(lines) - query.tail_lines) :] if query.tail_lines >= 0 else lines
    return b"".join(kept)[: query.limit_bytes].splitlines(True) if query.limit_bytes >= 0 else kept
