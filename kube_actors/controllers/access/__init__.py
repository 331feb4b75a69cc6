"""Access controllers: ClusterRole aggregation, admission policy status and token Secrets.

An aggregated role's rules are replaced by those its selectors match. A policy's status lists its
type-checking warnings. A service account token Secret is populated with its token.
"""
