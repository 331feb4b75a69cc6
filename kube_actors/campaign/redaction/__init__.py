"""Removes the values of a cluster's Secrets from everything that a bug finder prints or writes.

Each run redacts what it has observed, and adds its values to the search's ``current_redactor``,
which redacts the text that comes from elsewhere, such as the user's command line. A value is found
if it is plain, escaped, encoded, wrapped, or cut at an ellipsis, so code that shortens a string
before it is redacted must use ``truncated``. Short values, and those that name something, stay.
"""

from kube_actors.campaign.redaction.public_values import (
    is_plain_name,
    name_ends_with,
    public_values,
)
from kube_actors.campaign.redaction.redactor import Redactor, Variable
from kube_actors.campaign.redaction.scope import WithSecrets, current_redactor, redacting
from kube_actors.campaign.redaction.spellings import truncated, with_spellings

__all__ = [
    "Redactor",
    "Variable",
    "WithSecrets",
    "current_redactor",
    "is_plain_name",
    "name_ends_with",
    "public_values",
    "redacting",
    "truncated",
    "with_spellings",
]
