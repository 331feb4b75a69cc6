"""An operator's deployment as it ships: a Helm chart, a kustomization or plain manifests.

``read_deployment`` renders it, finds the operator's workload and makes its webhooks' certificates.
During a run, ``Pod`` gives the operator its container's environment, arguments and volumes, and
routes its admission and conversion webhooks to it.
"""
