"""Data at rest and at a boundary: frozen attrs classes in, plain JSON data out, and back.

One ``Boundary`` per place where data enters: a file, a request, an answer. It is strict: a field
that nobody knows, one that is missing and a value of another type are refused in one line that
names the path in the person's words; nothing is coerced. What crosses between actors is not its
business: that is the wire's (``kube_actors.actor``), and Kubernetes' objects stay plain data. What
is kept on a disk is made for its owner alone (``private_files``).
"""

from kube_actors.boundary.boundary import Boundary
from kube_actors.boundary.json_values import parse_json
from kube_actors.boundary.private_files import (
    make_private_directory,
    private_opener,
    remove_tree,
    write_private,
)
from kube_actors.boundary.refusal import Malformed, shown

__all__ = [
    "Boundary",
    "Malformed",
    "make_private_directory",
    "parse_json",
    "private_opener",
    "remove_tree",
    "shown",
    "write_private",
]
