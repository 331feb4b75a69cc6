"""Names of earlier releases that today's code no longer uses, in tables.

Nothing imports this package until a program asks for an old name through one of the hooks in
``_compat_hooks`` and ``_compat_finder``. Old names raise no warning. The tables refer to today's
code by strings, so that an old name loads only the package it belongs to.
"""

from kube_actors._compat.lookup import old_attribute, old_keywords, old_name, set_old_attribute
from kube_actors._compat.modules import old_module

__all__ = ["old_attribute", "old_keywords", "old_module", "old_name", "set_old_attribute"]
