source: https://github.com/rancher/local-path-provisioner/issues/476
cause: The pod's volume is local to one node, so the pod stays Pending for as long as that node is drained.
names:
- search
- volume|claim|\bpvc?\b
- node affinity|\blocal\b|pin(s|ned)\b|(bound|tied|ties|binds).* to .*node|(is|lives|stays) on (that |the |one |its )?(drained |dead )?node
