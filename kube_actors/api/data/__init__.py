"""Schemas of Kubernetes' built-in types, in compressed files that are read on first use.

``structure.json.gz`` is written by ``.ci/schemas/structure.py`` and holds OpenAPI-like
definitions without descriptions: properties, types, formats, references, list types and merge keys.
``zeros.json.gz`` records how Go serializes unset fields, which the schemas do not say.
Descriptions for ``kubectl explain`` come from the official ``kubernetes`` package, if it is
installed. Nothing here is read when the package is imported.
"""

from kube_actors.api.data.files import Zeros, definitions, zeros
from kube_actors.api.data.official_client import descriptions, parameter_description

__all__ = ["Zeros", "definitions", "descriptions", "parameter_description", "zeros"]
