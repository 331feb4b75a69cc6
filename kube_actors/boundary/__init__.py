"""Data at rest and at a boundary: frozen attrs classes in, plain JSON data out, and back.

One ``Boundary`` per place where data enters: a file, a request, an answer. It is strict: a field
that nobody knows, one that is missing and a value of another type are refused in one line that
names the path in the person's words; nothing is coerced. What crosses between actors is not its
business: that is the wire's (``kube_actors.actor``), and Kubernetes' objects stay plain data. What
is kept on a disk is made for its owner alone (``private_files``). Every file that users write is
read here (``user_files``, ``documents``), and an error in one names the file and the line.
"""

from kube_actors.boundary.boundary import Boundary
from kube_actors.boundary.documents import (
    FILE_VALUES_MAX,
    Document,
    parse_document,
    parse_documents,
    read_document,
    read_documents,
)
from kube_actors.boundary.json_values import parse_json
from kube_actors.boundary.private_files import (
    make_private_directory,
    private_opener,
    remove_tree,
    write_private,
)
from kube_actors.boundary.refusal import Malformed, shown
from kube_actors.boundary.terminal import printable
from kube_actors.boundary.trust import trusting
from kube_actors.boundary.user_files import (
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
from kube_actors.boundary.yaml_values import TooManyValues, load_yaml, needs_yaml_quotes

__all__ = [
    "FILE_BYTES_MAX",
    "FILE_VALUES_MAX",
    "LOG_BYTES_MAX",
    "SECRET_BYTES_MAX",
    "STDIN",
    "Boundary",
    "Document",
    "InputError",
    "Malformed",
    "TooManyValues",
    "decode_text",
    "has_suffix",
    "list_files",
    "load_yaml",
    "make_private_directory",
    "needs_yaml_quotes",
    "parse_document",
    "parse_documents",
    "parse_json",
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
    "write_private",
]
