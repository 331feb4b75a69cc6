"""The names that the mutants of Raft have in traces of earlier releases."""

from typing import Final

RENAMED_MUTANTS: Final = {
    "takes damage for a torn tail": "truncates its log at a corrupt record",
    "believes a torn tail": "recovers an entry from a torn write",
    "reads what it happens to have": "reads without ReadIndex",
    "a quorum is one less": "commits without a majority",
    "counts its disk too early": "counts its own unsynced entries",
    "a dropped member sits down": "stops campaigning before its removal commits",
    "changes several at once": "skips joint consensus",
    "draws its timeout once": "uses a fixed election timeout",
    "commits what the leader did": "commits past the last new entry",
    "changes before a commit": "changes voters before its first commit",
    "waits for its heir for ever": "never aborts a leadership transfer",
    "forgets its vote too": "forgets its vote with its leader",
    "counts any answer": "confirms a read with a stale heartbeat",
    "leases from the newest round": "starts a lease at an unanswered heartbeat",
    "trusts every clock": "ignores clock drift in leases",
    "forgets its promise": "votes during a lease",
    "takes any answer for its own": "accepts a stale ReadIndex reply",
    "performs what was answered long ago": "reapplies an acknowledged request",
    "leads by half of a joint": "check-quorum ignores outgoing voters",
    "reads by half of a joint": "ReadIndex ignores outgoing voters",
    "leases by half of a joint": "leases ignore outgoing voters",
    "elects by half of a joint": "elections ignore outgoing voters",
    "commits by half of a joint": "commits ignore outgoing voters",
    "names the newest configuration": "snapshots a later configuration",
    "promises nothing after a restart": "votes during a lease after a restart",
    "trusts its lease again": "reads by lease after an aborted transfer",
    "obeys whoever told it to campaign": "obeys a stale TimeoutNow",
    "believes an old write": "marks overwritten entries as durable",
    "comes back empty": "restarts empty under its old ID",
    "stays in what was undone": "keeps a truncated configuration",
}
"""Today's name of each."""
