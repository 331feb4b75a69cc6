"""Turns a client's requests into the steps of a scenario. Pure.

A write becomes its effect on the stored object, so it needs no resourceVersion or uid of the
recorded cluster. Reads become a wait if they showed the client someone else's change,
and a long pause becomes a wait for that time.
"""

import math
import sys
from collections.abc import Iterable
from typing import Any

from attrs import define

from kube_actors.api import Object
from kube_actors.faults import WRITES
from kube_actors.operators.judge import Names
from kube_actors.operators.record.events import Key
from kube_actors.operators.record.record import NOISE, is_custom, key_of
from kube_actors.operators.scenario_recorder.changes import (
    adopted,
    condition_of,
    manifest_of,
    meets,
    patch_of,
)
from kube_actors.operators.scenario_recorder.transcript import Call, Transcript

_TOGETHER_S = 1.0
_PAUSE_MIN_S = 10.0
"""The shortest pause of the client that is recorded as a ``wait`` step.

A shorter pause may be just the start of a program on a busy machine.
"""
_HELM_RELEASE = "helm.sh/release.v1"
_STREAMS = ("exec", "attach", "portforward", "proxy")
_CLEAN_UP = "the recorded command only cleaned up here, which every test run does by itself"


@define
class Entry:
    """An item of a scenario file. With a reason in ``left_out``, the item is only a comment."""

    step: Any
    left_out: str = ""


def translate(transcript: Transcript, installed: Iterable[Object] = ()) -> list[Entry]:
    """Return the scenario steps for a client's requests, except for (un)installing the operator."""
    translation = _Translation(transcript, installed)
    for call in transcript.calls:
        translation.add(call)
    return translation.finish()


class _Translation:
    def __init__(self, transcript: Transcript, installed: Iterable[Object]) -> None:
        self._transcript = transcript
        self._installed = {(obj["kind"], obj["metadata"].get("name")) for obj in installed}
        self._aliases = Names().aliases({key: transcript.last(key) for key in transcript.versions})
        self._entries: list[Entry] = []
        self._reads: list[Call] = []
        self._known: dict[Key, Object | None] = {}
        self._created: set[Key] = set()
        self._applied_again: dict[Key, Object] = {}
        self._last_write_s = 0.0
        self._clean_up_from: int | None = None

    def add(self, call: Call) -> None:
        line = call.line
        subresource = line.resource.partition("/")[2]
        if not line.resource or line.resource in NOISE:
            return
        if subresource in _STREAMS:
            self._entries.append(
                Entry(line.about, "a scenario cannot exec into, attach to or connect to pods")
            )
        elif line.verb not in WRITES:
            if line.event or (line.code in (200, 404) and line.verb != "watch"):
                self._reads.append(call)
        elif line.code >= 300:
            if line.code not in (404, 409):
                self._entries.append(
                    Entry(line.about, f"the API rejected the request with {line.code}")
                )
        elif keys := self._transcript.targets(call):
            reads = [each for each in self._reads if key_of(each.line) in keys]
            if reads == self._reads[-1:] and not line.verb.startswith("delete"):
                del self._reads[-1:]  # Clients read an object once before they change it.
            self._add_waits(call.revision, line.at_s)
            for key in keys:
                if line.verb.startswith("delete") or subresource == "eviction":
                    self._add_deletion(call, key)
                else:
                    self._add_write(call, key, subresource)
            self._last_write_s = line.at_s

    def finish(self) -> list[Entry]:
        self._add_waits(sys.maxsize, self._transcript.ended_s)
        if self._clean_up_from is not None:
            for entry in self._entries[self._clean_up_from :]:
                entry.left_out = entry.left_out or _CLEAN_UP
        if self._applied_again and all(entry.left_out for entry in self._entries):
            # The installation holds the only inputs, so they must go before they can arrive.
            self._entries += [Entry(self._command("delete", key)) for key in self._applied_again]
            self._entries.append(Entry({"apply": list(self._applied_again.values())}))
        return self._entries

    def _add_deletion(self, call: Call, key: Key) -> None:
        if not self._transcript.at(key, call.revision) or self._is_installation(key):
            return
        if self._clean_up_from is None and key in self._created:
            self._clean_up_from = len(self._entries)
        self._known[key] = None
        policy = (call.body or {}).get("propagationPolicy")
        cascade = [f"--cascade={policy.lower()}"] if policy in ("Orphan", "Foreground") else []
        self._entries.append(Entry(self._command("delete", key, *cascade)))

    def _add_write(self, call: Call, key: Key, subresource: str) -> None:
        revision, after = self._transcript.version(key, call.line.version)
        before = self._transcript.at(key, revision - 1)
        is_setting = key.resource in ("configmaps", "secrets") or is_custom(key)
        if after and is_setting and (after["kind"], key.name) in self._installed:
            self._applied_again[key] = manifest_of(after | {"status": None}, after)
        if revision <= call.revision or (self._is_installation(key) and not is_setting):
            return
        if self._transcript.last(key).get("type") == _HELM_RELEASE:
            return
        self._known[key] = after
        if after is None:
            self._entries.append(
                Entry(
                    call.line.about, "the recorded command forced a deletion by removing finalizers"
                )
            )
        elif before is None:
            self._created.add(key)
            self._add_creation(manifest_of(call.body or after, after), call.line.at_s)
            self._clean_up_from = None
        elif patch := patch_of(adopted(before, after), after):
            patch["metadata"]["name"] = self._name(key)
            route = {"subresource": subresource} if subresource not in ("", "scale") else {}
            self._entries.append(Entry({"patch": patch, **route}))
            self._clean_up_from = None

    def _add_creation(self, manifest: Object, at_s: float) -> None:
        last = self._entries[-1].step if self._entries else None
        if isinstance(last, dict) and "apply" in last and at_s < self._last_write_s + _TOGETHER_S:
            last["apply"].append(manifest)
        else:
            self._entries.append(Entry({"apply": [manifest]}))

    def _add_waits(self, until: int, until_s: float) -> None:
        """Turn the client's reads into wait steps: one per object read by name, and one per list.

        A list's step waits for the last change that the list showed.

        The time from when the client saw these changes until ``until_s`` becomes a pause. The
        client may have slept, or waited for something that no condition describes.
        """
        transcript = self._transcript
        groups: dict[Key, set[Key]] = {}
        newest: dict[Key, int] = {}
        seen: dict[Key, list[tuple[float, Object | None]]] = {}
        for call in self._reads:
            request = key_of(call.line)._replace(name="") if call.line.event else key_of(call.line)
            for key in transcript.targets(call):
                groups.setdefault(request, set()).add(key)
                revision, state = transcript.version(key, call.line.version or call.revision)
                seen.setdefault(key, []).append((call.line.at_s, state))
                newest[key] = max(revision, newest.get(key, 0))
        self._reads.clear()
        paused_s = self._last_write_s
        for group in groups.values():
            waits = []
            for key in sorted(group, key=newest.__getitem__):
                before = self._known.get(key, transcript.at(key, transcript.began))
                self._known[key] = state = transcript.at(key, newest[key])
                condition = condition_of(before, state, transcript.at(key, until))
                is_leaving = state is not None and "deletionTimestamp" in state["metadata"]
                # Other objects may match the same wildcard.
                is_ambiguous = condition == "delete" and self._name(key) != key.name
                if condition and not (is_leaving or is_ambiguous or self._is_installation(key)):
                    met_s = min(at_s for at_s, obj in seen[key] if meets(obj, condition))
                    waits.append((Entry(self._command("wait", key, condition)), met_s))
            for entry, met_s in waits[-1:]:
                self._entries.append(entry)
                paused_s = max(paused_s, met_s)
        has_steps = not all(entry.left_out for entry in self._entries)
        if has_steps and until_s - paused_s >= _PAUSE_MIN_S:
            self._entries.append(Entry(f"wait {math.ceil(until_s - paused_s)}s"))

    def _is_installation(self, key: Key) -> bool:
        obj = self._transcript.last(key)
        is_installed = key not in self._created and (obj["kind"], key.name) in self._installed
        return is_installed or obj.get("type") == _HELM_RELEASE

    def _name(self, key: Key) -> str:
        return key.name if key in self._created else self._aliases[key].name

    def _command(self, verb: str, key: Key, *words: str) -> str:
        kind = f"{key.resource}.{key.group}" if key.group else key.resource
        namespace = ("-n", key.namespace) if key.namespace else ()
        return " ".join((verb, f"{kind}/{self._name(key)}", *words, *namespace))
