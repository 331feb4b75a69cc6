"""A stand-in for a built-in function."""

import sys
from typing import Any


class Builtin:
    """A function that, like a built-in one, is not bound when it is a class attribute."""

    def __init__(self, function: Any, name: str) -> None:
        self._function, self.__name__, self.__qualname__ = function, name, name

    def __call__(self, *arguments: Any, **options: Any) -> Any:
        """Call the function."""
        return self._function(*arguments, **options)

    def __reduce__(self) -> Any:
        """Pickle by name, in the module that has the function."""
        for module in ("time", "os", "select", "socket"):
            if getattr(sys.modules.get(module), self.__name__, None) is self:
                self.__module__ = module
        return self.__name__
