"""Chunked snapshot transfer with resumption, flow control and checksum verification.

To avoid sending an ``InstallSnapshot`` as one message, pass it to a ``SnapshotSending`` and
reassemble it with a ``SnapshotReceiving`` on the follower. Pass the reassembled message to
``Raft.step``. Chunks that do not belong to the transfer are rejected.
"""
