"""Changes built-in functions in place, so that earlier references see the change.

``from time import monotonic`` keeps the function object, so the object itself must change. CPython
calls a built-in as ``definition.function(self, args, kwargs)``, which is also the signature of
``PyObject_Call``: with that as its function and a callable as its ``self``, it calls the callable.
"""

import ctypes
from collections.abc import Callable
from types import BuiltinFunctionType, ModuleType
from typing import Any, Final

_VARARGS_AND_KEYWORDS: Final = 3
_new_builtin = ctypes.PYFUNCTYPE(ctypes.py_object, *[ctypes.c_void_p] * 3)(
    ("PyCFunction_NewEx", ctypes.pythonapi)
)
_incref = ctypes.PYFUNCTYPE(None, ctypes.py_object)(("Py_IncRef", ctypes.pythonapi))


class _MethodDef(ctypes.Structure):
    _fields_ = (
        ("name", ctypes.c_char_p),
        ("function", ctypes.c_void_p),
        ("flags", ctypes.c_int),
        ("doc", ctypes.c_char_p),
    )


class Redirection:
    """A switch between a built-in function and ``wrap(a copy of the function)``.

    It is never freed, because another thread may be inside a call when it is switched off.
    """

    def __init__(self, builtin: BuiltinFunctionType, wrap: Callable[[Any], Any]) -> None:
        self._builtin = builtin
        # PyCFunctionObject: m_ml, m_self, m_module, m_weakreflist, vectorcall.
        self._fields = (ctypes.c_void_p * 5).from_address(id(builtin) + object.__basicsize__)
        size = object.__basicsize__ + ctypes.sizeof(self._fields)
        if type(builtin).__basicsize__ != size or self._fields[1] != id(builtin.__self__):
            raise RuntimeError("virtual time does not support this build of Python: use CPython")
        self._original = self._fields[0], self._fields[1], self._fields[4]
        original_copy = _new_builtin(*self._fields[:2], id(__name__))
        call = staticmethod(wrap(original_copy))
        # With a module as its ``self``, the function keeps its name and can still be pickled.
        self._target = type("Redirected", (ModuleType,), {"__call__": call})(builtin.__name__)
        function = ctypes.cast(ctypes.pythonapi.PyObject_Call, ctypes.c_void_p)
        self._definition = _MethodDef(builtin.__name__.encode(), function, _VARARGS_AND_KEYWORDS)
        _incref(self)
        _incref(self._target)

    def __enter__(self) -> None:
        self._write(ctypes.addressof(self._definition), id(self._target), None)

    def __exit__(self, *_: object) -> None:
        self._write(*self._original)

    def _write(self, definition: int | None, target: int | None, vectorcall: int | None) -> None:
        # One assignment, so that no other thread sees half of it.
        self._fields[:] = [definition, target, *self._fields[2:4], vectorcall]
