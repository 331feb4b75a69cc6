"""The attributes of a write that the built-in admission plugins see."""

from collections.abc import Callable
from random import Random

from kube_actors._base.frozen import frozen
from kube_actors.api import Kind, Object, errors
from kube_actors.apiserver.cache import WatchCache
from kube_actors.apiserver.config import ApiServerConfig
from kube_actors.apiserver.request import User


@frozen
class Admission:
    """The input of admission plugins: the user, the object's kind and the watch cache.

    ``random`` is the random source for generated names. ``old`` is the previous object in an
    update. ``timestamp`` returns the current time.
    """

    cache: WatchCache
    config: ApiServerConfig
    user: User
    kind: Kind
    namespace: str
    random: Random
    subresource: str = ""
    old: Object | None = None
    timestamp: Callable[[], str] = str

    def forbidden(self, obj: Object, detail: str) -> errors.StatusError:
        """Return the 403 that rejects the write of ``obj``."""
        return errors.forbidden(self.kind, errors.name_of(obj), detail)
