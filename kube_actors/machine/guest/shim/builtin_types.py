"""Replaces methods of types that are written in C, which ``setattr`` rejects."""

import gc
import sys


def replace_methods(kind: type, **methods: object) -> None:
    """Put methods into a type's dictionary, and make the interpreter forget the old ones."""
    gc.get_referents(vars(kind))[0].update(methods)
    # Python 3.13 added the first function, and 3.14 warns of the second.
    (getattr(sys, "_clear_internal_caches", None) or sys._clear_type_cache)()
