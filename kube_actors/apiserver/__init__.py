"""The Kubernetes API server, which serves kubectl, controllers and kubelets.

``run_apiserver`` is the actor; ``create_app`` is the HTTP endpoint as an ASGI application, served
by ``http``. Both feed one request pipeline. Objects are kept in the store and read from the watch
cache.
"""

from kube_actors.apiserver.actor import run_apiserver
from kube_actors.apiserver.admission_functions import (
    AdmissionContext,
    AdmissionFunction,
    Mutating,
    Validating,
)
from kube_actors.apiserver.config import EVENT_TTL_S, ApiServerConfig, StaticToken
from kube_actors.apiserver.decoding import decode_body
from kube_actors.apiserver.endpoints.asgi import create_app
from kube_actors.apiserver.request import Request
from kube_actors.apiserver.server import Server
from kube_actors.apiserver.target import parse_target

__all__ = [
    "EVENT_TTL_S",
    "parse_target",
    "AdmissionContext",
    "AdmissionFunction",
    "ApiServerConfig",
    "Mutating",
    "Validating",
    "Request",
    "decode_body",
    "Server",
    "StaticToken",
    "create_app",
    "run_apiserver",
]
