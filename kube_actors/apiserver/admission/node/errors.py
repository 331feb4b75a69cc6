"""The exception that NodeRestriction checks raise."""


class NodeRestrictionError(Exception):
    """A node may not make this request; the message is Kubernetes' own."""
