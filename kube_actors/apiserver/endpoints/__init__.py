"""The apiserver's transports: HTTP as an ASGI application, and the actor channel.

Both convert their input to a ``Request`` and pass it to the same pipeline.
"""

from kube_actors.apiserver.endpoints.asgi import create_app
from kube_actors.apiserver.endpoints.channel import ChannelServer

__all__ = ["ChannelServer", "create_app"]
