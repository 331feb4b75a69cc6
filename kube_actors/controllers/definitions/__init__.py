"""CustomResourceDefinition (CRD) controllers: naming, finalization and storage migration.

The write that accepts a CRD's names also establishes it, and API servers then serve its kind. A
deleted CRD stays until its last object is gone, finalizers included. A StorageVersionMigration
allows an old version to be dropped.
"""
