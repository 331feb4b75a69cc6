"""What the objects of a namespace use, and what its quotas say to one more.

``charged`` judges a write by the quotas' status and returns what they are charged; ``recounted``
counts everything anew. Both see an object through the ``Meter`` of its resource. Words and rules
are those of ``apiserver/pkg/admission/plugin/resourcequota`` and ``pkg/quota/v1``.
"""

from kube_actors.api.quotas.charging import charged
from kube_actors.api.quotas.counting import counted_as, recounted
from kube_actors.api.quotas.meters import is_counted, meter, resource_limited

__all__ = ["charged", "counted_as", "is_counted", "meter", "recounted", "resource_limited"]
