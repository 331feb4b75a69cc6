"""Fetches the real images of manifests before a test's clock starts."""

from base64 import b64encode
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, suppress
from typing import Final

import click

from kube_actors.api import Object
from kube_actors.api import names as spelling
from kube_actors.cli.output import echo, is_terminal
from kube_actors.cli.pod_programs.usage import containers_in, field_at, objects_at, template_of
from kube_actors.cli.progress import ProgressBar
from kube_actors.host import has_subordinate_ids
from kube_actors.node.images import (
    BadImage,
    Catalogue,
    Fetch,
    ImagePolicy,
    ImageStore,
    StoredImage,
    is_disk_full,
    logins_for,
    owned_root,
    split_name,
)

_MEGABYTE: Final = 10**6
_ANNOUNCED_BYTES_MIN: Final = 25 * _MEGABYTE
_BY_EAGERNESS: Final = ("Never", "IfNotPresent", "Always")


def fetch_images(objects: Sequence[Object], entries: Mapping[str, object]) -> ImagePolicy:
    """Bring each image without a catalogue entry into the store, and say where it came from.

    Returns the policy with which nodes use them. The images stay until the command ends, even if
    they lose their names. Raises ValueError.
    """
    store, secrets = ImageStore(), _pull_secrets(objects)
    fetched = []
    with ExitStack() as held:
        held.callback(_collect, store)
        for name, policies in _policies(objects, entries).items():
            try:
                image, origin = _fetch(store, name, logins_for(name, secrets), policies)
                held.enter_context(closing(image))
                if has_subordinate_ids():
                    owned_root(image)
            except BadImage as error:
                advice = _advice(str(error), policies)
                raise ValueError(
                    f"the image {name} could not be fetched: {error}: {advice}"
                ) from None
            fetched.append((name, image.id))
            origin += f" ({_known_id(store, name, image).removeprefix('sha256:')[:12]})"
            echo(f"image {name}: {origin}", err=True)
        if context := click.get_current_context(silent=True):
            context.with_resource(held.pop_all())
    return ImagePolicy(True, tuple(fetched), entries_win=True)


def _known_id(store: ImageStore, name: str, image: StoredImage) -> str:
    """Return the ID that the user sees. Docker's containerd image store has IDs of its own."""
    stored = store.lookup(name)
    if stored and stored.image_id == image.id and stored.origin.source == "engine":
        return stored.origin.engine_id or image.id
    return image.id


def _policies(objects: Sequence[Object], entries: Mapping[str, object]) -> dict[str, set[str]]:
    """Return for each image the pull policies of the pods: the most eager one within each pod."""
    catalogue = Catalogue().with_images(dict.fromkeys(entries, ()))

    def uses(obj: Object) -> Iterator[tuple[object, object]]:
        for _, container in containers_in([obj]):
            if not catalogue.key_for(container["image"], stock=False):
                yield container["image"], container.get("imagePullPolicy")
        for volume in objects_at(field_at(template_of(obj), "spec"), "volumes"):
            source = field_at(volume, "image")
            yield source.get("reference"), source.get("pullPolicy")

    found: dict[str, set[str]] = {}
    for obj in objects:
        own: dict[str, list[str]] = {}
        for name, given in uses(obj):
            if isinstance(name, str) and spelling.is_image(name):
                default = "Always" if split_name(name)[1] == "latest" else "IfNotPresent"
                own.setdefault(name, []).append(str(given) if given in _BY_EAGERNESS else default)
        for name, policies in own.items():
            found.setdefault(name, set()).add(max(policies, key=_BY_EAGERNESS.index))
    return found


def _fetch(
    store: ImageStore, name: str, logins: Sequence[str], policies: set[str]
) -> tuple[StoredImage, str]:
    """Return an open image, and where it came from."""
    with ProgressBar(0, f"MB of {name}") as bar:

        def meter(done: int, total: int) -> None:
            is_first = not bar.total and total >= _ANNOUNCED_BYTES_MIN
            if is_first and not is_terminal(err=True):  # A log gets the bar only now and then.
                echo(f"image {name}: fetching {total // _MEGABYTE} MB", err=True)
            bar.total = total // _MEGABYTE
            bar.update(done // _MEGABYTE)

        fetch, policy = Fetch(store, name, meter=meter), max(policies, key=_BY_EAGERNESS.index)
        if "Never" in policies and policy != "Never":
            fetch.from_anywhere("Never")  # Another pod's pull may well be on another node.
        origin = fetch.from_anywhere(policy, logins)
    if (image := store.open(name)) is None:
        raise BadImage("another command removed the image from the image store meanwhile")
    return image, origin


def _advice(error: str, policies: set[str]) -> str:
    if is_disk_full(error):
        return "free disk space, or set KUBE_ACTORS_IMAGES to a directory on another disk"
    middle = "load it" if "Never" in policies else "log in to the image's registry"
    return f"build the image, {middle}, or list the image in --images"


def _collect(store: ImageStore) -> None:
    with suppress(OSError):
        store.collect()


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
