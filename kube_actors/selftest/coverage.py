"""Coverage points ("sometimes" assertions) and their counter: code that never ran was not checked.

A simulation either increments a point itself or names a function whose calls count. Counting has
no effect on a run: it uses no randomness, never waits and sends nothing. Naming a function that
does not exist is an error, so no count can silently stay at 0.
"""

import functools
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any

from attrs import frozen

from kube_actors.simulation import Patch, inside


def always(*_: Any) -> bool:
    """Count every call."""
    return True


@frozen
class CoveragePoint:
    """A situation that a campaign should reach, detected by counting calls of one function.

    ``where`` is ``module:Class.function`` or ``module:function``, below ``kube_actors``. A call
    counts if ``called_with`` accepts its arguments, before the call, and ``answered`` accepts what
    it returned or raised. Only ``called_with`` is usable for a coroutine function.
    """

    text: str
    where: str
    called_with: Callable[..., bool] = always
    answered: Callable[[Any], bool] = always


CoveragePoints = Mapping[str, CoveragePoint | str]
"""Points by name. A string describes a point that the simulation increments itself."""


class Coverage(dict[str, int]):
    """The count of each coverage point in one run. An unknown name is a KeyError."""

    def __init__(self, points: CoveragePoints) -> None:
        super().__init__(dict.fromkeys(points, 0))
        self._function_points = {
            name: point for name, point in points.items() if not isinstance(point, str)
        }

    @contextmanager
    def counting(self) -> Iterator[None]:
        """Count the calls of the points' functions inside the block."""
        with Patch() as patch:
            for name, point in self._function_points.items():
                module, _, path = point.where.partition(":")
                owner = inside(f"kube_actors.{module}")
                *classes, function = path.split(".")
                for class_name in classes:
                    owner = getattr(owner, class_name)
                original = getattr(owner, function)
                patch.setattr(owner, function, self._wrap_with_counter(name, point, original))
            yield

    def _wrap_with_counter(
        self, name: str, point: CoveragePoint, original: Callable[..., Any]
    ) -> Any:
        """Wrap ``original`` so that each call that matches ``point`` adds one to count ``name``."""
        matches_arguments, matches_result = point.called_with, point.answered

        @functools.wraps(original)
        def counted(*args: Any, **kwargs: Any) -> Any:
            if not matches_arguments(*args):
                return original(*args, **kwargs)
            try:
                result = original(*args, **kwargs)
            except Exception as error:
                self[name] += matches_result(error)
                raise
            self[name] += matches_result(result)
            return result

        return counted
