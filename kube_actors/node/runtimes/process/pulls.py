"""Which images the pods of a node have, and getting those that they lack: one after the other."""

import threading
from collections import deque
from collections.abc import Callable, Sequence
from functools import partial

import anyio

from kube_actors.node.images import BadImage, Catalogue, ImageStore, pull
from kube_actors.node.runtimes.process.pod import ProcessPod
from kube_actors.node.runtimes.protocol import ImageSpec, ImageState, ImageStatus, SandboxState

_NO_IMAGES = (
    "is not in the image catalogue of this process node: give the container a command, or add the "
    "image to the catalogue, or run the pod on a node of another runtime"
)


class Pulls:
    """One per runtime. What the catalogue has is present on every node."""

    def __init__(self, catalogue: Catalogue) -> None:
        self._catalogue, self._store = catalogue, ImageStore()
        self._waiting: deque[tuple[ProcessPod, str, Sequence[str]]] = deque()
        self._asked = anyio.Event()

    def status(self, pod: ProcessPod | None, spec: ImageSpec) -> ImageStatus:
        """Say whether the pod could use it now; without images, any will do beside a command."""
        name, real = spec.image, pod is not None and self._is_real(pod, spec)
        if not real and (spec.has_command or self._catalogue.find(name) is not None):
            return ImageStatus(ImageState.PRESENT, ref=f"process://{name}")
        if pod is None or name in pod.pulls:
            return pod.pulls[name] if pod else ImageStatus(ImageState.ABSENT)
        if real and not pod.stored(name) and (found := self._store.open(name)):
            pod.hold(name, found)
        stored = pod.stored(name) if real else None
        return (
            ImageStatus(ImageState.PRESENT, stored.id) if stored else ImageStatus(ImageState.ABSENT)
        )

    def _is_real(self, pod: ProcessPod, spec: ImageSpec) -> bool:
        return bool(spec.volume or (pod.oci and self._catalogue.find(spec.image) is None))

    def begin(self, pod: ProcessPod, spec: ImageSpec, logins: Sequence[str], now: float) -> None:
        """Ask its registry, also if it is there: the name may mean another image by now."""
        if self._is_real(pod, spec):
            pod.pulls[spec.image] = ImageStatus(ImageState.PULLING)
            self._waiting.append((pod, spec.image, logins))
            self._asked.set()
        elif self.status(pod, spec).state is not ImageState.PRESENT:
            pod.pulls[spec.image] = _failed(f'"{spec.image}" {_NO_IMAGES}', now)

    async def run(self, changed: Callable[[str], None], now: Callable[[], float]) -> None:
        """Pull until cancelled; the next kubelet begins again what this one has not finished."""
        given_up = threading.Event()
        try:
            while True:
                while not self._waiting:
                    self._asked = anyio.Event()
                    await self._asked.wait()
                pod, name, logins = self._waiting[0]
                try:
                    await self._pull(pod, name, partial(pull, self._store, name, logins, given_up))
                except BadImage as error:
                    pod.pulls[name] = _failed(f'failed to pull image "{name}": {error}', now())
                self._waiting.popleft()
                changed(pod.config.pod_uid)
        finally:
            given_up.set()

    async def _pull(self, pod: ProcessPod, name: str, work: Callable[[], None]) -> None:
        if pod.status.state is SandboxState.READY:
            await anyio.to_thread.run_sync(work, abandon_on_cancel=True)
        if pod.status.state is SandboxState.READY and (found := self._store.open(name)):
            pod.hold(name, found)
        pod.pulls.pop(name, None)


def _failed(text: str, now: float) -> ImageStatus:
    return ImageStatus(ImageState.FAILED, reason="ErrImagePull", message=text, failed_at=now)
