"""Authentication and authorization: keys, certificates, tokens, RBAC and the node authorizer.

``authenticate`` identifies a request's user, ``Authorizer`` applies the stored roles and bindings,
``check_grant`` prevents privilege escalation, and ``NodeAuthorizer`` also allows kubelets what
their pods need. The cluster's certificates and service account tokens are issued here too.

Impersonation is checked here as well.
"""

from kube_actors.apiserver.auth.authentication import Tokens, audiences, authenticate
from kube_actors.apiserver.auth.authorization import GROUP as RBAC_GROUP
from kube_actors.apiserver.auth.authorization import Attributes, Authorizer
from kube_actors.apiserver.auth.covering import uncovered
from kube_actors.apiserver.auth.escalation import Grant, check_grant, may_escalate
from kube_actors.apiserver.auth.front_proxy import NAME as FRONT_PROXY
from kube_actors.apiserver.auth.front_proxy import front_proxy_authority, front_proxy_client
from kube_actors.apiserver.auth.impersonation import impersonate
from kube_actors.apiserver.auth.kubeconfig import kubeconfig
from kube_actors.apiserver.auth.node.authorizer import NodeAuthorizer
from kube_actors.apiserver.auth.pki import (
    YEAR_S,
    Entropy,
    KeyPair,
    create_authority,
    create_key,
    encode_key,
    issue_client,
    issue_process,
    issue_server,
    load_chain,
    load_key,
    server_context,
    sign_request,
)
from kube_actors.apiserver.auth.tokens import Signer, service_account_claims, sign_secret_token

__all__ = [
    "Attributes",
    "Authorizer",
    "Entropy",
    "FRONT_PROXY",
    "Grant",
    "KeyPair",
    "NodeAuthorizer",
    "RBAC_GROUP",
    "Signer",
    "Tokens",
    "YEAR_S",
    "audiences",
    "authenticate",
    "check_grant",
    "create_authority",
    "create_key",
    "encode_key",
    "front_proxy_authority",
    "front_proxy_client",
    "impersonate",
    "issue_client",
    "issue_process",
    "issue_server",
    "kubeconfig",
    "load_chain",
    "load_key",
    "may_escalate",
    "server_context",
    "service_account_claims",
    "sign_request",
    "sign_secret_token",
    "uncovered",
]
