"""A protocol that sends before its records are synced, and schedules that lose them."""

import json

from kube_actors.faults import Schedule
from kube_actors.lab import Node

NASTY = "</script><img src=x>\x1b[2J\n"


class Text(str):
    __slots__ = ()

    def __repr__(self):
        return str(self)


def remembers(nodes):
    return "forgot" if len(nodes) == 2 and nodes[0].written < nodes[1].heard else None


class Hasty(Node):
    """Node 1 writes a record each second and notifies node 2 before the sync; node 2 counts."""

    invariants = (remembers,)

    def on_start(self, out, records):
        self.written, self.heard = len(records), 0
        if self.id == 1:
            out.set_timer("write", 1)

    def on_timer(self, out, name):
        self.written += 1
        out.write(Text(f"{NASTY}{self.written}"))
        out.send(2, self.written)
        out.set_timer("write", 1)

    def on_message(self, out, source, message):
        self.heard = message

    def on_request(self, out, request):
        out.reject(request.id)

    def on_durable(self, out, token):
        pass


def schedule(fault: str, at_s: float = 4.5, **fields: object) -> Schedule:
    """Slow the disk down so that two records are unsynced when the fault comes."""
    slow = {"at_s": at_s - 2, "for_s": 2, "fault": "disk-slow", "delay_s": 9}
    faults = [slow, {"at_s": at_s, "fault": fault, **fields}]
    entries = [{**each, "targets": ["node/1"]} for each in faults]
    return Schedule.parse(json.dumps({"format": 1, "faults": entries}))
