"""What etcd serves over HTTP/1.1 on its client port, as an ASGI application.

The JSON gateway maps ``POST /v3/…`` onto the gRPC methods in the same process, in the wire format
of etcd 3.5. The probes are ``/version``, ``/health``, ``/livez``, ``/readyz`` and ``/metrics``.
The HTTP server is the caller's.
"""

from kube_actors.etcd.gateway.app import Gateway

__all__ = ["Gateway"]
