"""The scheduler's projection of pods, as frozen values shared by pods of one template.

``NodeRequirements`` holds a pod's requirements on a node, ``InterPodConstraints`` its labels and
inter-pod constraints. Equal values are usually the same object and compare quickly, so results
computed for one pod can be reused for equivalent pods.
"""
