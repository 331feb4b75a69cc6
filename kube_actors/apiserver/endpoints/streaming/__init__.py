"""Streaming for ``exec``, ``attach`` and ``port-forward``: WebSocket, SPDY or tunnelled SPDY.

Buffering is bounded in both directions, and a client disconnect ends the session once the input
that the client has sent is passed on.
"""
