"""Orders API versions by priority, as in ``v10``, ``v2``, ``v1``, ``v11beta2``, ``v1alpha1``."""

import re

_VERSION = re.compile(r"v([1-9][0-9]*)(?:(alpha|beta)([1-9][0-9]*))?", re.ASCII)
_STAGES = {"alpha": 0, "beta": 1, None: 2}


def version_order(name: str) -> tuple[int, int, int, int, tuple[int, ...]]:
    """Return a sort key that puts the preferred API version first.

    Stable versions precede betas, betas precede alphas, and newer precede older. Other names come
    last, alphabetically. See apimachinery's ``CompareKubeAwareVersionStrings``.
    """
    found = _VERSION.fullmatch(name)
    if found is None:
        return (1, 0, 0, 0, tuple(map(ord, name)))
    return (0, -_STAGES[found[2]], -int(found[1]), -int(found[3] or 0), ())
