"""Pod volume contents, and atomic updates of their files on disk.

``sources`` computes the files from ConfigMaps, Secrets and the downward API. ``files`` writes them.
"""

from kube_actors.node.volumes.files import make_volume, write_volume
from kube_actors.node.volumes.sources import (
    File,
    KeyAndChain,
    Token,
    certificates,
    contents,
    has_bundles,
    has_files,
    is_supported,
    references,
    tokens,
)

__all__ = [
    "has_bundles",
    "File",
    "KeyAndChain",
    "Token",
    "certificates",
    "contents",
    "has_files",
    "is_supported",
    "make_volume",
    "references",
    "tokens",
    "write_volume",
]
