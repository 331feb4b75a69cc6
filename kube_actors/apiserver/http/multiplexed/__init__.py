"""HTTP/2 (RFC 9113) for clients that negotiate it, within the limits of HTTP/1.1; extra ``http2``.

One task reads a connection, one writes it, and each request has its own. What would close a
connection of HTTP/1.1 resets one stream here.
"""

from kube_actors.apiserver.http.multiplexed.connection import serve_connection

__all__ = ["serve_connection"]
