"""Service controllers: EndpointSlice, Endpoints, EndpointSlice mirroring and ServiceCIDR.

User-written Endpoints of a Service without a selector are mirrored into slices. A ServiceCIDR is
kept while its addresses are in use.
"""
