"""Service controllers: EndpointSlice, Endpoints, EndpointSlice mirroring and ServiceCIDR.

User-written Endpoints of a Service without a selector are mirrored into slices. A ServiceCIDR is
kept while its addresses are in use.
"""

from kube_actors.controllers.services.endpoints import ENDPOINTS
from kube_actors.controllers.services.endpointslice import ENDPOINTSLICE
from kube_actors.controllers.services.mirroring import ENDPOINTSLICE_MIRRORING
from kube_actors.controllers.services.service_cidrs import SERVICE_CIDRS

__all__ = ["ENDPOINTS", "ENDPOINTSLICE", "ENDPOINTSLICE_MIRRORING", "SERVICE_CIDRS"]
