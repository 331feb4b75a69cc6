"""Authentication and authorization for the etcd endpoint (etcd's Auth API), as pure logic.

``Accounts`` is part of the replicated state. ``check_command`` authorizes writes, and
``Authorizer`` also reads. ``Tokens`` are issued after a password check; only password hashes are
stored. Callers supply clocks, randomness and threads.
"""

from kube_actors.store.auth.accounts import Accounts, without_token_key
from kube_actors.store.auth.authorization import Authorizer, check_command
from kube_actors.store.auth.passwords import SALT_BYTES, UNUSABLE, hash_password, password_matches
from kube_actors.store.auth.queries import AuthQuery, respond_to_query
from kube_actors.store.auth.ranges import PermittedRanges
from kube_actors.store.auth.tokens import Tokens

__all__ = [
    "SALT_BYTES",
    "UNUSABLE",
    "Accounts",
    "AuthQuery",
    "Authorizer",
    "PermittedRanges",
    "Tokens",
    "check_command",
    "hash_password",
    "password_matches",
    "respond_to_query",
    "without_token_key",
]
