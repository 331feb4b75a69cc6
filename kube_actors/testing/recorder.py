"""Record the requests, watch events and writes of ``World.run``'s operators, for reports.

It only observes the network and the store's history, so it does not change the run.
"""

from collections.abc import Collection
from contextlib import suppress
from pathlib import Path

import anyio
import orjson
from attrs import evolve

from kube_actors import operators
from kube_actors.actor import MalformedMessage
from kube_actors.actor.messaging import Envelope, decode
from kube_actors.api import BUILTIN, Object
from kube_actors.apiserver import parse_target
from kube_actors.apiserver.objects import split_key
from kube_actors.campaign import Recording
from kube_actors.campaign.redaction import Redactor
from kube_actors.campaign.report import html
from kube_actors.client import ApiRefused, ApiRequest, ApiResponse, WatchBatch
from kube_actors.faults import Traced
from kube_actors.operators.record import Injected
from kube_actors.selftest.cluster import Change, ClusterSimulation
from kube_actors.serialization import output_kinds, write_attachment


class OperatorRecorder:
    """Records what the operators under test do and see during one simulated run, for a report.

    ``operators`` holds their actor addresses. The simulation adds its own timeline to
    ``recording``.
    """

    def __init__(self, seed: int, addresses: Collection[str], redactor: Redactor) -> None:
        self.record, self.recording = operators.Record(seed), Recording("world", seed)
        self._operators, self._redactor = addresses, redactor
        self._requests: dict[int, Traced] = {}
        self._newest: dict[tuple[str, ...], int] = {}

    def attend(self, world: ClusterSimulation) -> None:
        """Start recording the messages and store writes of a simulation; call this before it
        runs.
        """
        world.network.listeners.append(self._hear)
        world.history.listeners.append(self._changed)

    def _note(self, what: Traced | operators.Change) -> None:
        self.record.moments.append(operators.Moment(anyio.current_time(), 0, what))

    def _hear(self, envelope: Envelope) -> None:
        message = None
        if envelope.source in self._operators or envelope.target in self._operators:
            with suppress(MalformedMessage):
                message = decode(envelope.frame)
        if isinstance(message, ApiRequest):
            watching = "watch" in dict(message.query)
            target = parse_target(BUILTIN, message.method, message.path, watching=watching)
            self._requests[envelope.number] = Traced(
                at_s=0,
                user=envelope.source,
                verb=target.verb,
                group=target.group,
                resource=f"{target.resource}/{target.subresource}".rstrip("/"),
                namespace=target.namespace,
                name=target.name,
            )
        elif isinstance(message, ApiResponse | ApiRefused):
            self._shown(
                evolve(self._requests[envelope.number], code=message.status), message.body, 0
            )
        elif isinstance(message, WatchBatch):
            for event in message.events:
                line = evolve(self._requests[envelope.number], event=event.type)
                self._shown(line, event.object, event.resource_version)

    def _shown(self, line: Traced, body: bytes, version: int) -> None:
        metadata: Object = {}
        # A log is no object.
        with suppress(ValueError, TypeError, KeyError):
            metadata = dict(orjson.loads(body)["metadata"])
            version = version or int(metadata["resourceVersion"])
        if "name" in metadata:
            line = evolve(line, namespace=metadata.get("namespace", ""), name=metadata["name"])
        newest = self._newest.get((line.group, line.resource, line.namespace, line.name), 0)
        newest = newest if 0 < version < newest else 0
        self._note(evolve(line, at_s=anyio.current_time(), version=version, newest=newest))

    def _changed(self, change: Change) -> None:
        parts = split_key(change.key.encode())
        if parts is None or parts[1] in operators.NOISE:
            return
        self._newest[parts] = change.revision
        before, after = (_presentable(each) for each in (change.before, change.object))
        self._note(operators.Change(change.revision, operators.Key(*parts), before, after))

    def report(
        self, fault_free: "OperatorRecorder", invariant: str, text: str, replay: str, folder: Path
    ) -> None:
        """Write the report of a failed run to ``folder``, with a timeline of the whole cluster.

        ``fault_free`` recorded a run without faults. ``invariant`` names the check that
        failed, ``text`` describes the failure, and ``replay`` is the command that reproduces it.
        Raises OSError.
        """
        record = self.record
        record.violate(invariant, text)
        for window in self.recording.windows:
            remark = Injected(window.verb, f"{', '.join(window.lanes)} at {window.begin_s:.3f} s")
            record.moments.append(operators.Moment(window.begin_s, 0, remark))
        record.moments.sort(key=lambda moment: moment.at_s)
        diverged = operators.Mask().divergence(record, fault_free.record)
        redactor = self._redactor
        found = operators.Diagnosis(
            invariant, (), record, replay=replay, divergence=diverged, redactor=redactor
        )
        verdict = operators.Verdict(
            fault_free.record, operators.Mask(), [found], runs=1, broken=1, redactor=redactor
        )
        operators.write_report(verdict, folder, title := f"seed {record.seed}")
        vars(self.recording).update(redactor.data(vars(self.recording)))
        page = html.render(self.recording, title=title, command=replay)
        write_attachment(folder / "finding-1.html", page, output_kinds.PAGE)


def _presentable(obj: Object | None) -> Object | None:
    if obj is None:
        return None
    left_out = ("managedFields", "resourceVersion")
    obj = {**obj, "metadata": {k: v for k, v in obj["metadata"].items() if k not in left_out}}
    return operators.redact_secret(obj) if obj["kind"] == "Secret" else obj
