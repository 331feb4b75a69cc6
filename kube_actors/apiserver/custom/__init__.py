"""Custom resources: the kinds that CRDs define, and conversion between their versions.

``ServedKinds`` tracks the stored CustomResourceDefinitions and provides an immutable registry, read
once per request. ``Conversion`` converts stored objects to the requested version and back, through
a conversion webhook if the CRD names one.
"""

from kube_actors.apiserver.custom.conversion import Conversion
from kube_actors.apiserver.custom.served import DEFINITIONS, ServedKinds

__all__ = ["DEFINITIONS", "Conversion", "ServedKinds"]
