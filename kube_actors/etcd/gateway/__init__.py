"""etcd's HTTP/1.1 endpoints (JSON gateway and health probes), as an ASGI application.

The JSON gateway maps ``POST /v3/…`` onto the gRPC methods in the same process, in the wire format
of etcd 3.5. The probes are ``/version``, ``/health``, ``/livez``, ``/readyz`` and ``/metrics``.
The caller provides the HTTP server.
"""
