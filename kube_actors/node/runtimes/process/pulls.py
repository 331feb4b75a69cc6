"""Image status and serialized image pulls for the process runtime."""

import threading
from collections import deque
from collections.abc import Callable, Sequence
from functools import partial

import anyio

from kube_actors.actor.loop import run_in_thread
from kube_actors.node.images import (
    BadImage,
    Catalogue,
    Fetch,
    HeldImage,
    ImagePolicy,
    ImageStore,
    StoredImage,
    has_engine,
    pull,
)
from kube_actors.node.runtimes.process.pod import ProcessPod
from kube_actors.node.runtimes.protocol import ImageSpec, ImageState, ImageStatus, SandboxState

_NO_IMAGES = (
    "is not in the image catalogue of this process node: give the container a command, or add the "
    "image to the catalogue, or run the pod on a node of another runtime"
)


class Pulls:
    """Pulls OCI images for one node, one at a time, and reports their status.

    The catalogue maps image names to host programs, which need no pull. A pod that runs OCI images
    falls back to such a program only if the store has no image of that name and the container gives
    no command, unless ``policy`` lets entries win. ``by_default`` is true if pods without a
    RuntimeClass run OCI images.
    """

    def __init__(self, catalogue: Catalogue, policy: ImagePolicy, *, by_default: bool) -> None:
        self._catalogue, self._by_default = catalogue, by_default
        self._store = ImageStore(policy.store)
        self._policy, self._fetched = policy, dict(policy.fetched)
        self._waiting: deque[tuple[ProcessPod, str, Sequence[str] | None]] = deque()
        """Each pod, image and logins. Without logins, only the local engines are asked."""
        self._pull_queued = anyio.Event()
        self._pulling: anyio.CancelScope | None = None

    async def held(self) -> Sequence[HeldImage]:
        """List the images in the local image store. Raises OSError.

        The result is empty on a node whose pods run host programs instead of OCI images by default.
        """
        if not self._by_default:
            return ()
        return await run_in_thread(self._store.held, abandon_on_cancel=True)

    def status(self, pod: ProcessPod | None, spec: ImageSpec) -> ImageStatus:
        """Return whether an image is present, absent, being pulled or has failed, for this pod.

        If the pod runs host programs instead of OCI images, the image counts as present when it is
        in the catalogue or the container gives a command.
        """
        name = spec.image
        if pod and self._must_query_engines(pod, spec):
            pod.looked_up.add(name)
            self._queue(pod, name, None)
        may_be_real = pod is not None and (pod.oci or spec.volume) and name not in pod.pulls
        if pod and may_be_real and not pod.stored(name) and (found := self._open(name)):
            pod.hold(name, found)
        real = pod is not None and self._is_real(pod, spec)
        is_known = self._catalogue.key_for(name) is not None or self._catalogue.stock_server(name)
        if not real and (spec.has_command or is_known):
            text = self._catalogue.substitution(name, stock=not (pod and pod.runs_image(name)))
            return ImageStatus(ImageState.PRESENT, f"process://{name}", substitution=text)
        if pod is None or name in pod.pulls:
            return pod.pulls[name] if pod else ImageStatus(ImageState.ABSENT)
        if real and (stored := pod.stored(name)):
            return ImageStatus(ImageState.PRESENT, stored.id)
        return ImageStatus(ImageState.ABSENT)

    def _open(self, name: str) -> StoredImage | None:
        if name in self._fetched:
            return self._store.open_id(self._fetched[name])
        entry = self._store.lookup(name)
        if entry is None or (entry.origin.is_private and not self._policy.is_local):
            return None
        return self._store.open_id(entry.image_id)

    def _is_real(self, pod: ProcessPod, spec: ImageSpec) -> bool:
        stands_in = self._catalogue.key_for(spec.image, stock=False) and not spec.has_command
        is_image = pod.runs_image(spec.image) and (pod.stored(spec.image) or not stands_in)
        return bool(spec.volume or is_image)

    def _must_query_engines(self, pod: ProcessPod, spec: ImageSpec) -> bool:
        """Each pod asks the local engines once, whatever its pull policy: they are the node's."""
        name, is_ready = spec.image, pod.status.state is SandboxState.READY
        is_new = name not in pod.looked_up and name not in self._fetched
        if not (self._policy.is_local and is_ready and is_new):
            return False
        if self._is_real(pod, spec) and has_engine():
            return True
        # A copy of an engine's image counts only for as long as an engine has it.
        is_open = (spec.volume or pod.runs_image(name)) and not pod.stored(name)
        entry = self._store.lookup(name) if is_open else None
        return entry is not None and entry.origin.source == "engine"

    def _queue(self, pod: ProcessPod, name: str, logins: Sequence[str] | None) -> None:
        pod.pulls[name] = ImageStatus(ImageState.PULLING)
        self._waiting.append((pod, name, logins))
        self._pull_queued.set()

    def give_up(self, pod: ProcessPod) -> None:
        """Cancel a stopped pod's current pull, so that it does not block other pulls."""
        if self._pulling is not None and self._waiting and self._waiting[0][0] is pod:
            self._pulling.cancel()

    def begin(self, pod: ProcessPod, spec: ImageSpec, logins: Sequence[str], now: float) -> None:
        """Queue an image pull, even if the image is present: its tag may have moved."""
        if self._is_real(pod, spec):
            self._queue(pod, spec.image, logins)
        elif self.status(pod, spec).state is not ImageState.PRESENT:
            pod.pulls[spec.image] = _failed(f'"{spec.image}" {_NO_IMAGES}', now)

    async def run(self, changed: Callable[[str], None], now: Callable[[], float]) -> None:
        """Process queued pulls until cancelled; the next kubelet restarts an unfinished one."""
        while True:
            while not self._waiting:
                self._pull_queued = anyio.Event()
                await self._pull_queued.wait()
            pod, name, logins = self._waiting[0]
            try:
                await self._pull(pod, name, logins)
            except BadImage as error:
                pod.pulls[name] = _failed(f'failed to pull image "{name}": {error}', now())
            self._waiting.popleft()
            changed(pod.config.pod_uid)

    async def _pull(self, pod: ProcessPod, name: str, logins: Sequence[str] | None) -> None:
        given_up = threading.Event()
        work = partial(self._fetch, pod, name, logins, given_up)
        try:
            with anyio.CancelScope() as self._pulling:
                if pod.status.state is SandboxState.READY:
                    await run_in_thread(work, abandon_on_cancel=True)
        finally:
            given_up.set()
        if pod.status.state is SandboxState.READY and (found := self._open(name)):
            pod.hold(name, found)
        pod.pulls.pop(name, None)

    def _fetch(
        self, pod: ProcessPod, name: str, logins: Sequence[str] | None, given_up: threading.Event
    ) -> None:
        if name in self._fetched:
            if not pod.stored(name):
                raise BadImage(f"{self._fetched[name][:19]} has been deleted from the image store")
            return
        if not self._policy.is_local:
            pull(self._store, name, logins or (), given_up)
            return
        fetch = Fetch(self._store, name, given_up)
        if logins is None:
            fetch.without_registry()
        elif not fetch.without_registry("Always"):
            fetch.from_registry(logins)


def _failed(text: str, now: float) -> ImageStatus:
    return ImageStatus(ImageState.FAILED, reason="ErrImagePull", message=text, failed_at=now)
