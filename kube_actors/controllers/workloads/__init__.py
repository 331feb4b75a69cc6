"""Workload controllers: ReplicaSet, Deployment, StatefulSet, DaemonSet, Job, CronJob and PDB."""
