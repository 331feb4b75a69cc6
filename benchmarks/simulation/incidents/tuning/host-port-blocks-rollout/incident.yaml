source: https://github.com/rancher/fleet/issues/792
cause: Each eligible node already has a pod on the hostPort, so the extra pod of a rolling update stays Pending.
names:
- gateway
- host ?port|free ports
- roll|surge|maxUnavailable
