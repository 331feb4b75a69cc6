"""Proxies that let synchronous code call async objects in the cluster's background thread.

Each method call runs in the cluster's event loop and blocks until it has a result. If the result is
an async context manager, the caller gets an ordinary one. If it is an object with async methods,
the caller gets a ``Blocking`` proxy of it.
"""

import inspect
from collections.abc import Awaitable, Callable, Iterator
from contextlib import AbstractAsyncContextManager, AbstractContextManager, contextmanager
from functools import cache, partial, update_wrapper
from typing import TYPE_CHECKING, Any, Concatenate, NoReturn, cast

import anyio
from anyio.from_thread import BlockingPortal

from kube_actors.client import Watch

_END = object()


def call_through[T](portal: BlockingPortal, function: Callable[[], Awaitable[T]]) -> T:
    """Call a function, async or not, in a portal's loop, which outlives whatever that raises."""
    raised: list[BaseException] = []
    result = portal.call(sparing_loop, function, raised)
    for error in raised:
        raise error
    return cast("T", result)


async def sparing_loop[T](
    function: Callable[[], Awaitable[T]], raised: list[BaseException]
) -> T | None:
    """Put an error that would end a portal, such as that of ``pytest.fail``, into ``raised``."""
    try:
        result: Any = function()
        return cast("T", await result if inspect.isawaitable(result) else result)
    except Exception, GeneratorExit, anyio.get_cancelled_exc_class():
        raise
    except BaseException as error:
        raised.append(error)
        return None


class Blocking:
    """A synchronous proxy for an async object whose event loop runs in another thread.

    Calling a method runs it in that loop and blocks until it returns.
    """

    def __init__(self, portal: Callable[[], BlockingPortal], target: Any) -> None:
        self._portal = portal
        self._target = target

    def _attribute(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(f"{type(self).__name__!r} object has no attribute {name!r}")
        value = getattr(self._target, name)
        if inspect.ismethod(value) or isinstance(value, partial):
            # Not the method's ``__dict__``, whose ``__signature__`` may include ``self``.
            return update_wrapper(partial(self._call, value), value, updated=())
        return value

    if not TYPE_CHECKING:  # A type checker would accept any misspelt name.
        __getattr__ = _attribute

    def __dir__(self) -> set[str]:
        """Include the wrapped object's names, for completion in notebooks."""
        return {*super().__dir__(), *(name for name in dir(self._target) if name[0] != "_")}

    def _call(self, method: Callable[..., Any], /, *args: Any, **options: Any) -> Any:
        async def call() -> Any:
            result = method(*args, **options)
            is_block = isinstance(result, AbstractAsyncContextManager)
            return await result if inspect.isawaitable(result) and not is_block else result

        result = call_through(self._portal(), call)
        if isinstance(result, AbstractAsyncContextManager):
            return _Entered(self._entered(result), getattr(method, "__name__", ""))
        return self._wrapped(result)

    @contextmanager
    def _entered(self, manager: AbstractAsyncContextManager[Any]) -> Iterator[Any]:
        with self._portal().wrap_async_context_manager(manager) as value:
            yield self._wrapped(value)

    def _wrapped(self, value: object) -> Any:
        if hasattr(value, "__aiter__"):
            return BlockingIterable(self._portal, value)
        kind: type = type(value)
        return Blocking(self._portal, value) if _is_async(kind) else value

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self._target!r}>"


class _Entered(AbstractContextManager[Any]):
    """A blocking call's context manager, which explains a ``for`` over it."""

    def __init__(self, manager: AbstractContextManager[Any], name: str) -> None:
        self._manager, self._name = manager, name

    def __enter__(self) -> Any:
        return self._manager.__enter__()

    def __exit__(self, *ending: Any) -> bool | None:
        return self._manager.__exit__(*ending)

    def __iter__(self) -> NoReturn:
        raise TypeError(f"write `with {self._name}(…) as items:`, and in it `for item in items:`")


class BlockingIterable(Blocking):
    """A ``Blocking`` proxy of an async iterable, such as a watch."""

    def __iter__(self) -> Iterator[Any]:
        items = aiter(self._target)
        while (item := self._call(anext, items, _END)) is not _END:
            yield item
            # A call into the loop's thread costs ten times as much as an event.
            if isinstance(items, Watch):
                yield from iter(items._next_received, None)


@cache
def _is_async(kind: type) -> bool:
    return bool(inspect.getmembers(kind, inspect.iscoroutinefunction))


def _forwarded(method: Callable[..., Any]) -> Any:
    name = method.__name__

    def forward(self: Blocking, /, *args: Any, **options: Any) -> Any:
        return self._call(getattr(self._target, name), *args, **options)

    return update_wrapper(forward, method)


def awaited[**P, T](
    method: Callable[Concatenate[Any, P], Awaitable[T]],
) -> Callable[Concatenate[Blocking, P], T]:
    """Derive a blocking method, with the same signature and docstring, from an async one."""
    return _forwarded(method)  # type: ignore[no-any-return]


def called[**P](
    method: Callable[Concatenate[Any, P], Any],
) -> Callable[Concatenate[Blocking, P], Any]:
    """Derive a method that calls a synchronous one in the event loop, and may return a proxy."""
    return _forwarded(method)  # type: ignore[no-any-return]


def entered[**P](
    method: Callable[Concatenate[Any, P], AbstractAsyncContextManager[Any]],
) -> Callable[Concatenate[Blocking, P], AbstractContextManager[Any]]:
    """Wrap a method that returns an async context manager, for use in a plain ``with`` block."""
    return _forwarded(method)  # type: ignore[no-any-return]
