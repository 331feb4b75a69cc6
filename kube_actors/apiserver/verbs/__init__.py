"""Handlers for the API verbs, one file each. Each turns an authorized request into a response."""

from kube_actors.apiserver.verbs.admission import connected, mutate_body, validate_body
from kube_actors.apiserver.verbs.components import get_component, list_components
from kube_actors.apiserver.verbs.creation import check_namespace, create
from kube_actors.apiserver.verbs.deletion import delete, delete_collection, delete_object
from kube_actors.apiserver.verbs.field_manager import writer
from kube_actors.apiserver.verbs.options import (
    APPLY,
    PATCH_TYPES,
    DeleteOptions,
    is_dry_run,
    options_from,
    timeout_s,
)
from kube_actors.apiserver.verbs.reads import get, list_objects
from kube_actors.apiserver.verbs.server_side_apply import apply, configuration
from kube_actors.apiserver.verbs.updates import (
    checked_name,
    decode_patch,
    patch,
    plan_change,
    plan_update,
    update,
)
from kube_actors.apiserver.verbs.usage import get_usage, list_usage
from kube_actors.apiserver.verbs.watches import watch

__all__ = [
    "APPLY",
    "DeleteOptions",
    "PATCH_TYPES",
    "apply",
    "check_namespace",
    "checked_name",
    "configuration",
    "connected",
    "create",
    "decode_patch",
    "delete",
    "delete_collection",
    "delete_object",
    "get",
    "get_component",
    "mutate_body",
    "get_usage",
    "is_dry_run",
    "validate_body",
    "list_components",
    "list_objects",
    "list_usage",
    "options_from",
    "patch",
    "plan_change",
    "plan_update",
    "timeout_s",
    "update",
    "watch",
    "writer",
]
