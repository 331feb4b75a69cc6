"""Non-resource endpoints: discovery, OpenAPI, version, health and metrics."""
