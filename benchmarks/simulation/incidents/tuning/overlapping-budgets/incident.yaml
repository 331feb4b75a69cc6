source: https://github.com/gardener/gardener-extension-shoot-dns-service/pull/176
cause: Two budgets select the same pods, and the eviction API refuses such a pod, so drains fail.
names:
- dns-manager
- (more than one|two|2|several|multiple|both|overlapping) (pod ?)?(disruption ?)?(budget|pdb)|(budget|pdb)s.*overlap
