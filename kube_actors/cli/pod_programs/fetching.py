"""Fetches the real images of manifests before a test's clock starts."""

from base64 import b64encode
from collections.abc import Mapping, Sequence
from contextlib import closing
from typing import Final

from kube_actors.api import Object
from kube_actors.api import names as spelling
from kube_actors.cli.output import echo
from kube_actors.cli.pod_programs.usage import containers_in, field_at, objects_at, template_of
from kube_actors.cli.progress import ProgressBar
from kube_actors.host import has_subordinate_ids
from kube_actors.node.images import (
    BadImage,
    Catalogue,
    Fetch,
    ImagePolicy,
    ImageStore,
    logins_for,
    owned_root,
    split_name,
)

_MEGABYTE: Final = 10**6


def fetch_images(objects: Sequence[Object], entries: Mapping[str, object]) -> ImagePolicy:
    """Bring each image without a catalogue entry into the store, and say where it came from.

    Returns the policy with which nodes use them. Raises ValueError.
    """
    catalogue = Catalogue().with_images(dict.fromkeys(entries, ()))
    is_moving: dict[str, bool] = {}
    for _, container in containers_in(objects):
        name, policy = container["image"], container.get("imagePullPolicy")
        if spelling.is_image(name) and not catalogue.key_for(name, stock=False):
            is_latest = policy is None and split_name(name)[1] == "latest"
            is_moving[name] = is_moving.get(name, False) or policy == "Always" or is_latest
    store, secrets = ImageStore(), _pull_secrets(objects)
    doubts = []
    for name, moves in is_moving.items():
        try:
            origin, doubt = _fetch(store, name, logins_for(name, secrets), is_moving=moves)
        except BadImage as error:
            advice = "build it, log in to its registry, or give it an entry in --images"
            raise ValueError(f"the image {name} cannot be had: {error}: {advice}") from None
        if doubt:
            doubts.append((name, doubt))
            origin += f"; it may be outdated: {doubt}"
        echo(f"image {name}: {origin}", err=True)
    fetched = frozenset(is_moving)
    return ImagePolicy(is_local=True, fetched=fetched, entries_win=True, doubts=tuple(doubts))


def _fetch(
    store: ImageStore, name: str, logins: Sequence[str], *, is_moving: bool
) -> tuple[str, str]:
    """Return where an image came from, and why an engine may have a newer one."""
    with ProgressBar(0, f"MB of {name}") as bar:

        def meter(done: int, total: int) -> None:
            bar.total = total // _MEGABYTE
            bar.update(done // _MEGABYTE)

        fetch = Fetch(store, name, meter=meter)
        origin = fetch.from_anywhere(logins, is_moving=is_moving)
        if (image := store.open(name)) is None:
            raise BadImage("it was removed meanwhile")
        with closing(image):
            if has_subordinate_ids():
                owned_root(image)
    return f"{origin} ({image.id.removeprefix('sha256:')[:12]})", fetch.doubt


def _pull_secrets(objects: Sequence[Object]) -> list[Object]:
    """Return the Secrets that pods or service accounts name, with their ``stringData`` encoded."""
    holders = [each for obj in objects for each in (obj, field_at(template_of(obj), "spec"))]
    named = [
        each.get("name") for holder in holders for each in objects_at(holder, "imagePullSecrets")
    ]
    secrets = []
    for obj in objects:
        if obj.get("kind") == "Secret" and field_at(obj, "metadata").get("name") in named:
            texts = field_at(obj, "stringData").items()
            encoded = {key: b64encode(str(text).encode()).decode() for key, text in texts}
            secrets.append({**obj, "data": field_at(obj, "data") | encoded})
    return secrets
