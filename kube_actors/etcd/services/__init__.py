"""etcd's services over the store: KV, Watch, Lease, Cluster, Maintenance, Auth, Lock and Election.

Each method validates the request as etcd does, runs it on the store as the calling user, and
returns etcd's responses and error messages. The gRPC health service is here too.
"""
