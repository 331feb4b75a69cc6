"""Runs Kubernetes' own end-to-end suite against real pods: ``make conformance``."""
