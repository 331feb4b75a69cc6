"""Reads fault schedules and Chaos Mesh objects into one ``Schedule``.

Chaos Mesh experiments become kube_actors faults, and a Schedule or Workflow is unrolled in advance.
Pods are selected only when a fault is injected. No field is ignored silently: an untranslatable
field is an error.
"""
