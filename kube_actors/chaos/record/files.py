"""Saves and loads a run's record as gzipped JSON, so that it can be judged without a cluster."""

import gzip
import io
import json
import zlib
from pathlib import Path
from typing import Final

from attrs import evolve

from kube_actors.api import Object
from kube_actors.chaos.record.events import NoDisks, Note, Problem, SparedVolume
from kube_actors.chaos.record.record import Record
from kube_actors.faults import Entry, Fault, Schedule, fault_from_data
from kube_actors.serialization import Malformed, RecordCodec, output_kinds, write_attachment

_FORMAT: Final = 1
_NAME: Final = "kube-actors-record.json"
"""The file name in the gzip header, by which a later run recognizes a saved record."""
_CODEC: Final = RecordCodec(
    Record,
    (Problem, Note),
    {
        Fault: fault_from_data,
        Entry: Entry.from_data,
        Schedule: Schedule.from_data,
        SparedVolume.__annotations__["cause"]: lambda data: (
            data if isinstance(data, str) else NoDisks(**data)
        ),
    },
)


def write_record(path: Path, record: Record) -> Path:
    """Save a run's record, omitting the values of Secrets. Returns the path. Raises OutputError."""
    data = {
        "format": _FORMAT,
        "record": _CODEC.write(without_secret_data(evolve(record, saved_volumes=()))),
    }
    buffer = io.BytesIO()
    with gzip.GzipFile(_NAME, "wb", compresslevel=3, fileobj=buffer, mtime=0) as file:
        file.write(json.dumps(data, separators=(",", ":")).encode())
    return write_attachment(path, buffer.getvalue(), output_kinds.RUN_RECORD)


def read_record(path: Path) -> Record:
    """Read a record that ``write_record`` saved. Raises ValueError or OSError."""
    try:
        data = json.loads(gzip.decompress(path.read_bytes()))
        version, fields = data["format"], data["record"]
    except gzip.BadGzipFile, zlib.error, EOFError, ValueError, KeyError, TypeError:
        raise ValueError(f"{path} is not a complete record from `chaos run --report`") from None
    if version != _FORMAT:
        raise ValueError(f"{path} has the format {version!r}; upgrade kube-actors to read it")
    try:
        return _CODEC.read(fields)
    except Malformed as error:
        raise ValueError(f"{path} is damaged: {error}") from None


def without_secret_data(record: Record) -> Record:
    """Empty the base64 fields of a record's objects, in which a redaction would be invalid."""
    objects = dict(record.objects)
    if "secrets" in objects:
        objects["secrets"] = list(map(without_values, objects["secrets"]))
    if "configmaps" in objects:
        objects["configmaps"] = [
            {**obj, "binaryData": dict.fromkeys(data, "")}
            if (data := obj.get("binaryData"))
            else obj
            for obj in objects["configmaps"]
        ]
    rollback = record.rollback and without_secret_data(record.rollback)
    return evolve(record, objects=objects, rollback=rollback)


def without_values(secret: Object) -> Object:
    """Remove a Secret's values and its annotations, which may repeat them. Keep its keys."""
    metadata = {key: value for key, value in secret["metadata"].items() if key != "annotations"}
    fields = ("data", *secret.keys() & {"stringData"})
    emptied = {field: dict.fromkeys(secret.get(field) or (), "") for field in fields}
    return {**secret, "metadata": metadata, **emptied}
