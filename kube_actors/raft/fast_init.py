"""A faster ``__init__`` for frozen attrs classes with slots.

The ``__init__`` that attrs generates for a frozen class calls ``object.__setattr__`` once per
field, which is slow for messages and Readys that are created by the hundred thousand.
``with_fast_init`` generates one that switches the new object to a mutable subclass, assigns the
fields, and switches it back. No other code can see the object in between. Only ``__init__`` is
replaced.
"""

from typing import Any, Final, TypeVar

import attrs

C = TypeVar("C", bound=type)

_SET_CLASS: Final = vars(object)["__class__"].__set__


def with_fast_init(cls: C) -> C:
    """Give a frozen attrs class with slots a faster ``__init__`` with the same signature.

    Pays off for four or more fields. Raises TypeError if the class has a base class or a post-init
    hook, or if a field needs more than assignment (a converter, a validator, a default factory).
    """
    fields = attrs.fields(cls)
    names: dict[str, Any] = {"set_class": _SET_CLASS, "own": cls}
    parameters = []
    for field in fields:
        makes_anew = isinstance(field.default, attrs.Factory)  # type: ignore[arg-type]
        if makes_anew or field.converter or field.validator or not field.init or field.kw_only:
            raise TypeError(f"field {cls.__name__}.{field.name} needs more than a plain assignment")
        if field.default is attrs.NOTHING:
            parameters.append(field.name)
        else:
            names[f"default_{field.name}"] = field.default
            parameters.append(f"{field.name}=default_{field.name}")
    if cls.__bases__ != (object,) or hasattr(cls, "__attrs_post_init__"):
        raise TypeError(f"{cls.__name__} has a base class or a post-init hook")
    names["twin"] = type(
        cls.__name__,
        (cls,),
        {
            "__slots__": (),
            "__setattr__": object.__setattr__,
            "__delattr__": object.__delattr__,
        },
    )
    lines = [
        f"def __init__(self, {', '.join(parameters)}):",
        "    set_class(self, twin)",
        *(f"    self.{field.name} = {field.name}" for field in fields),
        "    self.__class__ = own",
    ]
    exec(compile("\n".join(lines), f"<quick {cls.__name__}>", "exec"), names)
    made = names["__init__"]
    made.__qualname__ = f"{cls.__qualname__}.__init__"
    made.__module__ = cls.__module__
    made.__annotations__ = cls.__init__.__annotations__  # type: ignore[misc]
    cls.__init__ = made  # type: ignore[misc]
    return cls
