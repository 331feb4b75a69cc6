source: https://github.com/helm/charts/pull/22387
cause: The strategy Recreate stops every pod before it starts a new one, so each change is an outage.
names:
- nextcloud
- \bRecreate\b
