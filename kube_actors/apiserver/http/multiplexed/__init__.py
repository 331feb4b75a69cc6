"""HTTP/2 (RFC 9113) support, with the same limits as HTTP/1.1.

One task reads a connection, one writes it, and each open request has its own. An error that would
close an HTTP/1.1 connection resets only one stream here.
"""

from kube_actors.apiserver.http.multiplexed.connection import serve_connection

__all__ = ["serve_connection"]
