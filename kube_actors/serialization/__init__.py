"""Serialization and strict decoding: conversion between frozen attrs classes and plain JSON data.

Each entry point for data (a file, a request, a response) has one ``StrictConverter``. Decoding is
strict: an unknown field, a missing field or a value of the wrong type is rejected with a one-line
message that names the path as the user wrote it; nothing is coerced. Messages between actors are
encoded by ``kube_actors.actor`` instead, and Kubernetes objects stay plain data. Every file that
users write is read here (``user_files``, ``documents``), and an error in one names the file and the
line. Every file that users get is written here (``output_files``): atomically, never over another
program's, and readable only by its owner if it holds a secret.

cattrs converts schedules, recordings, histories, disk identity, the debug API, status, continue
tokens and the handshake between processes. A fast converter reads first; rejected input is read
again to produce an error with its path.
"""

from kube_actors.serialization import output_kinds
from kube_actors.serialization.arguments.calls import BadArgument, checked, checked_as
from kube_actors.serialization.converter import StrictConverter, camel_case
from kube_actors.serialization.documents import (
    FILE_VALUES_MAX,
    Document,
    parse_document,
    parse_documents,
    read_document,
    read_documents,
)
from kube_actors.serialization.errors import Malformed, shown
from kube_actors.serialization.json_values import parse_json
from kube_actors.serialization.output_files import (
    ANY_FILE,
    EMPTY_FILE,
    FileKind,
    OutputError,
    check_output,
    expand_home,
    is_stream,
    kept_input,
    open_output,
    open_replacement,
    output_directory,
    write_attachment,
    write_output,
    write_private,
    write_temporary,
)
from kube_actors.serialization.private_files import (
    make_private_directory,
    private_opener,
    remove_tree,
)
from kube_actors.serialization.record_codec import RecordCodec
from kube_actors.serialization.remedies_file import write_remedies
from kube_actors.serialization.terminal import printable
from kube_actors.serialization.trust import trusting
from kube_actors.serialization.units import (
    Duration,
    go_duration_ns,
    go_duration_s,
    in_unit,
    parse_duration,
    parse_percentage,
    seconds_of,
    unit_of,
)
from kube_actors.serialization.user_files import (
    FILE_BYTES_MAX,
    LOG_BYTES_MAX,
    SECRET_BYTES_MAX,
    STDIN,
    InputError,
    decode_text,
    has_suffix,
    list_files,
    read_bytes,
    read_secret,
    read_text,
)
from kube_actors.serialization.yaml_values import TooManyValues, load_yaml, needs_yaml_quotes

__all__ = [
    "FILE_BYTES_MAX",
    "FILE_VALUES_MAX",
    "LOG_BYTES_MAX",
    "SECRET_BYTES_MAX",
    "STDIN",
    "BadArgument",
    "RecordCodec",
    "StrictConverter",
    "checked",
    "checked_as",
    "seconds_of",
    "camel_case",
    "Document",
    "Duration",
    "InputError",
    "Malformed",
    "TooManyValues",
    "decode_text",
    "has_suffix",
    "in_unit",
    "list_files",
    "load_yaml",
    "make_private_directory",
    "needs_yaml_quotes",
    "parse_document",
    "parse_documents",
    "go_duration_ns",
    "go_duration_s",
    "parse_duration",
    "parse_json",
    "parse_percentage",
    "printable",
    "private_opener",
    "read_bytes",
    "read_document",
    "read_documents",
    "read_secret",
    "read_text",
    "remove_tree",
    "shown",
    "trusting",
    "unit_of",
    "ANY_FILE",
    "EMPTY_FILE",
    "FileKind",
    "OutputError",
    "check_output",
    "expand_home",
    "is_stream",
    "open_output",
    "output_directory",
    "write_output",
    "kept_input",
    "write_attachment",
    "write_temporary",
    "open_replacement",
    "output_kinds",
    "write_private",
    "write_remedies",
]
