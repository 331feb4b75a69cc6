"""CustomResourceDefinition (CRD) controllers: naming, finalization and storage migration.

The write that accepts a CRD's names also establishes it, and API servers then serve its kind. A
deleted CRD stays until its last object is gone, finalizers included. A StorageVersionMigration
allows an old version to be dropped.
"""

from kube_actors.controllers.definitions.cleanup import DEFINITION_CLEANUP
from kube_actors.controllers.definitions.migration import STORAGE_MIGRATION
from kube_actors.controllers.definitions.naming import DEFINITION_NAMING

__all__ = ["STORAGE_MIGRATION", "DEFINITION_CLEANUP", "DEFINITION_NAMING"]
