"""ResourceQuota evaluation: the usage of objects, and quota admission.

``charged`` checks a write against the quotas' status and returns the updated quotas; ``recounted``
recomputes usage from scratch. Both measure an object with its resource's ``QuotaEvaluator``.
Messages and rules follow ``apiserver/pkg/admission/plugin/resourcequota`` and ``pkg/quota/v1``.
"""

from kube_actors.api.quotas.evaluation import charged
from kube_actors.api.quotas.evaluators import is_counted, meter, resource_limited
from kube_actors.api.quotas.usage import counted_as, recounted

__all__ = ["charged", "counted_as", "is_counted", "meter", "recounted", "resource_limited"]
