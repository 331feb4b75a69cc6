"""The exception that NodeRestriction checks raise."""


class Refused(Exception):
    """A node may not make this request; the message is Kubernetes' own."""
