"""Controllers of CustomResourceDefinitions: names are accepted, what is deleted is emptied first.

A definition is established in the one write that accepts its names: API servers serve its kind as
soon as they see that. One that is being deleted goes when its last object has gone, whatever their
own finalizers wait for. A StorageVersionMigration lets it be rid of an old version.
"""

from kube_actors.controllers.definitions.cleanup import DEFINITION_CLEANUP
from kube_actors.controllers.definitions.migration import STORAGE_MIGRATION
from kube_actors.controllers.definitions.naming import DEFINITION_NAMING

__all__ = ["STORAGE_MIGRATION", "DEFINITION_CLEANUP", "DEFINITION_NAMING"]
