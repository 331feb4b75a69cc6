"""Container images: OCI images, and host programs that substitute for them.

A ``Catalogue`` maps image names, with or without a tag, to the host programs that run in their
place. Real images are loaded from files, copied from Docker or Podman, or pulled from registries
into the machine's ``ImageStore``.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports
from kube_actors.node.images.catalogue import (
    BUILTIN_IMAGES,
    SCRIPTED_IMAGE,
    Catalogue,
    Image,
    resolve_user,
    split_name,
)
from kube_actors.node.images.interpreter import (
    PYTHON,
    missing_names,
    python_paths,
    script_directories,
    site_directories,
)
from kube_actors.node.images.logins import logins_for
from kube_actors.node.images.platforms import ARCHITECTURE
from kube_actors.node.images.policy import IMAGE_RUNTIMES, ImagePolicy
from kube_actors.node.images.python_image import PythonImage

if TYPE_CHECKING:
    from kube_actors.node.images.archives import load
    from kube_actors.node.images.dockerfile import Stage, read_dockerfile
    from kube_actors.node.images.engine_check import check_engines
    from kube_actors.node.images.engines import copy_local, find_local, has_engine, wake_podman
    from kube_actors.node.images.entries import parse_images
    from kube_actors.node.images.errors import BadImage, is_disk_full
    from kube_actors.node.images.owners import owned_root
    from kube_actors.node.images.progress import Transfer, observing_transfers
    from kube_actors.node.images.registry import pull
    from kube_actors.node.images.sources import Fetch
    from kube_actors.node.images.store import HeldImage, ImageStore
    from kube_actors.node.images.stored_image import StoredImage
else:
    __getattr__, __dir__ = lazy_exports(
        __name__,
        {
            "kube_actors.node.images.archives": ["load"],
            "kube_actors.node.images.dockerfile": ["Stage", "read_dockerfile"],
            "kube_actors.node.images.engine_check": ["check_engines"],
            "kube_actors.node.images.engines": [
                "copy_local",
                "find_local",
                "has_engine",
                "wake_podman",
            ],
            "kube_actors.node.images.entries": ["parse_images"],
            "kube_actors.node.images.errors": ["BadImage", "is_disk_full"],
            "kube_actors.node.images.owners": ["owned_root"],
            "kube_actors.node.images.progress": ["Transfer", "observing_transfers"],
            "kube_actors.node.images.registry": ["pull"],
            "kube_actors.node.images.sources": ["Fetch"],
            "kube_actors.node.images.store": ["HeldImage", "ImageStore"],
            "kube_actors.node.images.stored_image": ["StoredImage"],
        },
    )

__all__ = [
    "ARCHITECTURE",
    "BUILTIN_IMAGES",
    "BadImage",
    "Catalogue",
    "Fetch",
    "HeldImage",
    "IMAGE_RUNTIMES",
    "Image",
    "ImagePolicy",
    "ImageStore",
    "PYTHON",
    "PythonImage",
    "SCRIPTED_IMAGE",
    "Stage",
    "StoredImage",
    "Transfer",
    "check_engines",
    "copy_local",
    "find_local",
    "has_engine",
    "is_disk_full",
    "load",
    "logins_for",
    "missing_names",
    "observing_transfers",
    "owned_root",
    "parse_images",
    "pull",
    "python_paths",
    "read_dockerfile",
    "resolve_user",
    "script_directories",
    "site_directories",
    "split_name",
    "wake_podman",
]
