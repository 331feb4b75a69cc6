"""Backward compatibility: keeps the names of earlier releases working, without warnings.

This package is imported only when a program asks for an old name, through a hook in
``compat_hooks`` or ``compat_finder``. Its tables name the replacements as strings, so that an old
name loads only the package it belongs to.
"""

from kube_actors._compat.chaos_results import result_fields
from kube_actors._compat.layout import moved_names
from kube_actors._compat.lookup import old_attribute, old_keywords, old_name, set_old_attribute
from kube_actors._compat.modules import current_name, old_module
from kube_actors._compat.mutants import MUTANT_NAMES
from kube_actors._compat.tables import WORDS

__all__ = [
    "MUTANT_NAMES",
    "WORDS",
    "current_name",
    "moved_names",
    "old_attribute",
    "old_keywords",
    "old_module",
    "old_name",
    "result_fields",
    "set_old_attribute",
]
