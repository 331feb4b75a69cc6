"""A stand-in for the ``kind`` command, whose clusters run in this process.

It sees only the clusters that it has created, and never writes to the user's kubeconfig. Each
command, flag and field of a configuration is honoured, harmless and ignored, or refused by name.
Each cluster has its own image store, and ends when the stand-in is no longer served.
"""
