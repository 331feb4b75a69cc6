"""API warnings for accepted writes: mistakes that Kubernetes has always allowed.

Messages are those of ``WarningsOnCreate`` and ``WarningsOnUpdate`` in kube-apiserver's registry.
"""
