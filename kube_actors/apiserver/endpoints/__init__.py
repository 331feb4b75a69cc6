"""The two ways into the apiserver: HTTP as an ASGI application, and messages from actors.

Both convert their input to a ``Request`` and pass it to the same pipeline.

The ``proxy`` subresource is served here, and ``priority_and_fairness`` holds queued requests.
"""
