"""The HorizontalPodAutoscaler (HPA) controller.

Reading metrics, computing the replica count and limiting the scaling rate are separate modules.
Metrics come from the aggregated APIs ``metrics.k8s.io``, ``custom.metrics.k8s.io`` and
``external.metrics.k8s.io``.
"""
