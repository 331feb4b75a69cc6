"""Access controllers: ClusterRole aggregation, admission policy status and token Secrets.

An aggregated role's rules are replaced by those its selectors match. A policy's status lists its
type-checking warnings. A service account token Secret is populated with its token.
"""

from kube_actors.controllers.access.bootstrap_tokens import BOOTSTRAP_SIGNER, TOKEN_CLEANER
from kube_actors.controllers.access.clusterrole_aggregation import CLUSTERROLE_AGGREGATION
from kube_actors.controllers.access.policy_types import POLICY_TYPES
from kube_actors.controllers.access.secret_tokens import secret_tokens

__all__ = [
    "BOOTSTRAP_SIGNER",
    "CLUSTERROLE_AGGREGATION",
    "POLICY_TYPES",
    "TOKEN_CLEANER",
    "secret_tokens",
]
