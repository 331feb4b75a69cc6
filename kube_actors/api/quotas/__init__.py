"""ResourceQuota evaluation: the usage of objects, and quota admission.

``charged`` checks a write against the quotas' status and returns the updated quotas; ``recounted``
recomputes usage from scratch. Both measure an object with its resource's ``Meter``. Messages and
rules follow ``apiserver/pkg/admission/plugin/resourcequota`` and ``pkg/quota/v1``.
"""

from kube_actors.api.quotas.charging import charged
from kube_actors.api.quotas.counting import counted_as, recounted
from kube_actors.api.quotas.meters import is_counted, meter, resource_limited

__all__ = ["charged", "counted_as", "is_counted", "meter", "recounted", "resource_limited"]
