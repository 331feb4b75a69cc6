"""CEL's ``jsonpatch.escapeKey``, which escapes keys for JSON Patch paths in mutating policies."""

from kube_actors.api.cel.costs import traversal
from kube_actors.api.cel.functions.signatures import table

JSON_PATCH = table(
    (
        "jsonpatch.escapeKey(string) -> string",
        lambda text: text.replace("~", "~0").replace("/", "~1"),
        traversal(keeps_size=True),
    ),
)
