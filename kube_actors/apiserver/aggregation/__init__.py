"""API aggregation layer: proxies API groups to extension API servers.

Requests for an APIService with a Service go to one of its ready endpoints over TLS, with the
caller's identity in headers that a front-proxy certificate vouches for. Responses pass through
unchanged; watches, logs and WebSockets are streamed. Apart from client requests, those servers get
only periodic discovery requests.

The pod and Service proxy also uses ``exchange`` and ``links``.
"""
