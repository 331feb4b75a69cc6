"""The command-line options that serve the store over the etcd API, or use an external etcd.

The etcd endpoint accepts clients with a certificate issued for it or, on a Unix socket, the OS user
who runs the server. It is open to all local processes only after an explicit opt-in.
"""
