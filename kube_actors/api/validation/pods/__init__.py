"""Validation of pods and their parts, with the messages of ``pkg/apis/core/validation``.

Containers, volumes, references and scheduling each have a module; ``updates`` defines what may
change in an existing pod. Workloads validate their templates with the same functions.
"""
