"""Detects from two resourceVersions whether the store was restored from a backup in between.

After a restore, revisions continue above the next multiple of ``RESTORE_STEP``. That is also the
bump that Kubernetes' documentation recommends for ``etcdutl snapshot restore --bump-revision``.
"""

RESTORE_STEP = 1_000_000_000


def restored_between(before: int, after: int) -> bool:
    """Check whether the store may have been restored between two revisions.

    Deleted objects may then be back with their UIDs, and others gone without a deletion.
    """
    return after // RESTORE_STEP > before // RESTORE_STEP
