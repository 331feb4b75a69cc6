"""A record as a file: JSON, compressed with gzip. A saved run can be judged without a cluster."""

import gzip
import io
import json
import zlib
from collections import Counter
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from attrs import evolve

from kube_actors.api import Object
from kube_actors.chaos.record.events import NoDisks, Note, Problem, SparedVolume
from kube_actors.chaos.record.record import Record
from kube_actors.faults import Entry, Fault, Schedule, fault_from_data
from kube_actors.serialization import output_kinds, write_attachment

if TYPE_CHECKING:
    from cattrs import Converter

_FORMAT: Final = 1
_NAME: Final = "kube-actors-record.json"
"""The name in the gzip header, by which a later run knows the file as a record."""


def write_record(path: Path, record: Record) -> Path:
    """Save a record without the values of its Secrets. Returns the path. Raises OutputError."""
    secrets = list(map(_without_values, record.objects.get("secrets", ())))
    if secrets:
        record = evolve(record, objects={**record.objects, "secrets": secrets})
    data = {"format": _FORMAT, "record": _converter().unstructure(record)}
    buffer = io.BytesIO()
    with gzip.GzipFile(_NAME, "wb", compresslevel=3, fileobj=buffer, mtime=0) as file:
        file.write(json.dumps(data, separators=(",", ":")).encode())
    return write_attachment(path, buffer.getvalue(), output_kinds.RUN_RECORD)


def read_record(path: Path) -> Record:
    """Read a record that ``write_record`` saved. Raises ValueError or OSError."""
    from cattrs import BaseValidationError, transform_error

    try:
        data = json.loads(gzip.decompress(path.read_bytes()))
        version, fields = data["format"], data["record"]
    except (gzip.BadGzipFile, zlib.error, EOFError, ValueError, KeyError, TypeError):
        raise ValueError(f"{path} is not a whole record of `chaos run --report`") from None
    if version != _FORMAT:
        raise ValueError(f"{path} has the format {version!r}; upgrade kube-actors to read it")
    try:
        return _converter().structure(fields, Record)
    except BaseValidationError as error:
        raise ValueError(f"{path} is damaged: {transform_error(error)[0]}") from None


def _without_values(secret: Object) -> Object:
    """Keep a Secret's keys, which pods refer to. Its annotations may repeat the values."""
    metadata = {key: value for key, value in secret["metadata"].items() if key != "annotations"}
    return {**secret, "metadata": metadata, "data": dict.fromkeys(secret.get("data") or (), "")}


@cache
def _converter() -> "Converter":
    from cattrs import Converter
    from cattrs.cols import (
        is_namedtuple,
        namedtuple_dict_structure_factory,
        namedtuple_dict_unstructure_factory,
    )
    from cattrs.strategies import configure_tagged_union

    lists = {set: sorted, frozenset: list, tuple: list, Counter: dict}
    converter = Converter(forbid_extra_keys=True, unstruct_collection_overrides=lists)
    converter.register_unstructure_hook_factory(is_namedtuple, namedtuple_dict_unstructure_factory)
    converter.register_structure_hook_factory(is_namedtuple, namedtuple_dict_structure_factory)
    converter.register_unstructure_hook_func(lambda kind: kind == Object, lambda obj: obj)
    for kind, read in (
        (Fault, fault_from_data),
        (Entry, Entry.from_data),
        (Schedule, Schedule.from_data),
    ):
        converter.register_unstructure_hook(kind, lambda value: value.to_data())
        converter.register_structure_hook(kind, lambda data, _, read=read: read(data))

    def read_cause(data: Any, _: object) -> object:
        return data if isinstance(data, str) else converter.structure(data, NoDisks)

    cause = SparedVolume.__annotations__["cause"]
    converter.register_structure_hook_func(lambda kind: kind == cause, read_cause)
    for union in (Problem, Note):
        configure_tagged_union(union, converter, tag_name="type")
    return converter
