"""The ways in which components reach a real network. Import each part by its own name.

``outbound`` opens connections and has the HTTP client, ``grpc`` is gRPC on anyio, and
``namespaces`` gives nodes and pods network namespaces of their own.
"""

__all__: list[str] = []
