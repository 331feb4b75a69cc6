"""The platforms of an image index that a machine can run, best first, as containerd ranks them."""

import platform
from collections.abc import Mapping
from typing import Any

_ALIASES = {
    "x86_64": ("amd64", ""),
    "x86-64": ("amd64", ""),
    "i386": ("386", ""),
    "i686": ("386", ""),
    "aarch64": ("arm64", ""),
    "armv8l": ("arm", "v8"),
    "armv7l": ("arm", "v7"),
    "armhf": ("arm", "v7"),
    "armv6l": ("arm", "v6"),
    "armel": ("arm", "v6"),
}
_DEFAULT_VARIANTS = {"amd64": "v1", "arm64": "v8", "arm": "v7"}
_ARM = [("arm", f"v{number}") for number in (8, 7, 6, 5)]


def _normalized(architecture: str, variant: str = "") -> tuple[str, str]:
    architecture, implied = _ALIASES.get(architecture.lower(), (architecture.lower(), ""))
    variant = variant.lower().removesuffix(".0") or implied
    variant = f"v{variant}" if variant.isdigit() else variant
    return architecture, variant or _DEFAULT_VARIANTS.get(architecture, "")


ARCHITECTURE = _normalized(platform.machine())[0]


def rank(offered: Mapping[str, Any], machine: str = platform.machine()) -> int | None:
    """Rank a platform: 0 if native, higher if merely compatible, None if the machine cannot run it.

    ``offered`` is the ``platform`` of a descriptor, or an image configuration. Variants above the
    baseline, such as amd64/v3, are never chosen: the CPU may lack their instructions.
    """
    own = _normalized(machine)
    older = _ARM[_ARM.index(own) + 1 :] if own in _ARM else []
    runnable = [own, *{"amd64": [("386", "")], "arm64": _ARM}.get(own[0], older)]
    found = _normalized(offered.get("architecture") or "", offered.get("variant") or "")
    is_linux = (offered.get("os") or "linux").lower() == "linux"
    return runnable.index(found) if is_linux and found in runnable else None
