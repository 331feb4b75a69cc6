"""Schemas of Kubernetes' built-in types, in compressed files that are read on first use.

``structure.json.gz`` is written by ``generate.py`` at development time and holds OpenAPI-like
definitions without descriptions: properties, types, formats, references, list types and merge keys.
``zeros.json.gz`` records how Go serializes unset fields, which the schemas do not say.
``descriptions.json.gz`` holds the prose of the published API reference (Kubernetes, Apache-2.0) for
``kubectl explain`` alone. Nothing here is read when the package is imported.
"""

from kube_actors.api.data.files import Schema, Zeros, definitions, descriptions, zeros

__all__ = ["Schema", "Zeros", "definitions", "descriptions", "zeros"]
