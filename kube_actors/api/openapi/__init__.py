"""OpenAPI v3 documents (one per group version) and the OpenAPI v2 document.

They are built from the schema data that decoding uses, so the published schemas are the enforced
ones. ``paths`` and ``schemas`` build the two main parts of a document.
"""

from kube_actors.api.openapi import documents
from kube_actors.api.openapi.swagger import additions, builtin_pieces, swagger

__all__ = ["additions", "builtin_pieces", "documents", "swagger"]
