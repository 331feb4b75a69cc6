"""The full names under which the store, Docker and Podman keep one image. Pure."""

from kube_actors.node.images.catalogue import HUB, HUB_ALIAS, full_name


def spellings(name: str) -> list[str]:
    """Return an image's full name, followed by the names that Podman gives to a local build.

    All ways to write one name give the same list, with or without ``docker.io/`` and ``library/``.
    """
    if name.startswith(f"{HUB_ALIAS}/"):
        name = HUB + name.removeprefix(HUB_ALIAS)
    full = full_name(name)
    if (path := full.removeprefix(f"{HUB}/")) == full:
        return [full]
    short = path.removeprefix("library/") if path.count("/") == 1 else path
    return list(dict.fromkeys((full, f"localhost/{short}", f"localhost/{path}")))
