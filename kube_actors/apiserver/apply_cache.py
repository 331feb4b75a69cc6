"""Cache of no-op server-side applies.

Controllers apply the same configuration repeatedly, mostly without effect. Such a request's digest
is kept with the object's revision, and the request is neither decoded nor merged again until the
object or its CRD changes. Admission still runs.
"""

from collections import OrderedDict
from hashlib import blake2b

from kube_actors.store.messages import Compare

INTENTS_MAX = 4096
_State = tuple[int, tuple[Compare, ...]]


def digest(body: bytes, *terms: str) -> bytes:
    """Return a digest of an applied configuration and its request parameters."""
    return blake2b(body, digest_size=16, key=blake2b("\0".join(terms).encode()).digest()).digest()


class NoOpApplyCache:
    """Remembers the last ``INTENTS_MAX`` server-side applies that changed nothing.

    An apply is identified by the digest of its request, called ``intent``. It is kept with the
    revisions that the object and its CRD had at the time.
    """

    def __init__(self) -> None:
        self._met: OrderedDict[bytes, _State] = OrderedDict()

    def knows(self, intent: bytes) -> bool:
        """Check whether this apply request was a no-op before, and so is known to be valid."""
        return intent in self._met

    def is_met(self, intent: bytes, revision: int, crd_guards: tuple[Compare, ...]) -> bool:
        """Check whether this apply is known to change nothing while the object is at ``revision``.

        ``intent`` is the request's digest. For a custom resource, ``crd_guards`` are the
        transaction conditions on its CRD's revision; they must equal those recorded with the no-op.
        """
        return self._met.get(intent) == (revision, crd_guards)

    def meet(self, intent: bytes, revision: int, crd_guards: tuple[Compare, ...]) -> None:
        """Record that this apply changed nothing at ``revision``."""
        self._met[intent] = revision, crd_guards
        self._met.move_to_end(intent)
        if len(self._met) > INTENTS_MAX:
            self._met.popitem(last=False)
