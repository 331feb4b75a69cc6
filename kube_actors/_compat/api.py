"""Released names of ``kube_actors.api`` that nothing in the package uses."""

from functools import partial

from kube_actors._base.frozen import define

readonly = partial(define, unsafe_hash=True)
"""A class decorator like ``frozen``, except that assignments are not rejected at run time."""
