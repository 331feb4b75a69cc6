"""Four small stores, and the bugs of ordering and atomicity that an argument plants in them.

The kinds of bugs are those of "All File Systems Are Not Created Equal" (ALICE, OSDI 2014) and of
public bug reports. Each loses or duplicates an acknowledged value on ext4, or keeps the store from
starting. None needs the file system to reorder changes of names, and none is hidden by ext4's
``auto_da_alloc``. Without a bug, a store survives any order of unsynced pages, torn writes and
appends that leave zeros.
"""

# For each store and bug, the number of writes before the faulty code runs.
BUGS = {
    "snapshots": {
        "sync-before-write": 1,
        "torn-tail-is-fatal": 1,
        "torn-tail-is-kept": 1,
        "zeros-are-a-record": 1,
        "recovery-truncates-log": 1,
        "snapshot-not-synced": 2000,
        "snapshot-under-final-name": 2000,
        "log-removed-before-rename": 2000,
        "old-log-replayed": 2000,
    },
    "tables": {
        "first-current-in-place": 0,
        "recovery-removes-log-first": 1,
        "leftover-table-is-kept": 1,
        "table-not-synced": 500,
        "compaction-not-synced": 3000,
        "compaction-in-two-edits": 3000,
        "inputs-removed-before-sync": 3000,
        "new-manifest-not-synced": 3000,
    },
    "pages": {
        "no-journal": 1,
        "journal-not-synced": 1,
        "journal-without-checksum": 1,
        "journal-removed-before-sync": 1,
        "commit-not-synced": 1,
        "rollback-not-synced": 1,
        "header-with-new-page": 240,
    },
    "batches": {
        "directory-before-format": 0,
        "rename-before-sync": 1,
        "rename-not-synced": 1,
        "temporary-file-is-read": 1,
        "batches-removed-before-pack": 200,
    },
}
