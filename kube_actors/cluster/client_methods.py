"""The methods of ``Client``, as methods of the cluster that has the client."""

import inspect
from collections.abc import Callable
from functools import wraps
from typing import Any, cast

from kube_actors.client import Client

_CLIENT = cast("Client", Client)
"""The class, typed as an instance: type checkers keep the overloads of a bound method."""


def _forwarded[F: Callable[..., Any]](method: F) -> F:
    @wraps(method)
    def forward(self: Any, /, *args: Any, **options: Any) -> Any:
        return getattr(self.client, method.__name__)(*args, **options)

    is_async = inspect.iscoroutinefunction(method)
    return cast("F", inspect.markcoroutinefunction(forward) if is_async else forward)


class ClientMethods:
    """Mixin that forwards every method of ``Client`` to ``self.client``."""

    get = _forwarded(_CLIENT.get)
    items = _forwarded(_CLIENT.items)
    list = _forwarded(_CLIENT.list)
    list_all = _forwarded(_CLIENT.list_all)
    watch = _forwarded(_CLIENT.watch)
    create = _forwarded(_CLIENT.create)
    update = _forwarded(_CLIENT.update)
    update_status = _forwarded(_CLIENT.update_status)
    patch = _forwarded(_CLIENT.patch)
    apply = _forwarded(_CLIENT.apply)
    scale = _forwarded(_CLIENT.scale)
    delete = _forwarded(_CLIENT.delete)
    delete_collection = _forwarded(_CLIENT.delete_collection)
    wait_for = _forwarded(_CLIENT.wait_for)
    pod = _forwarded(_CLIENT.pod)
    bind = _forwarded(_CLIENT.bind)
    evict = _forwarded(_CLIENT.evict)
    proxy = _forwarded(_CLIENT.proxy)
    run_pod = _forwarded(_CLIENT.run_pod)
    run_job = _forwarded(_CLIENT.run_job)
    wait_for_job = _forwarded(_CLIENT.wait_for_job)
    kind = _forwarded(_CLIENT.kind)
    kind_of = _forwarded(_CLIENT.kind_of)
    discover = _forwarded(_CLIENT.discover)
    raw = _forwarded(_CLIENT.raw)
    acting_as = _forwarded(_CLIENT.acting_as)
    with_timeouts = _forwarded(_CLIENT.with_timeouts)
    logging_warnings = _forwarded(_CLIENT.logging_warnings)
