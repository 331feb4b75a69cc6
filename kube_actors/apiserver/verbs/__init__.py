"""Handlers for the API verbs, one file each. Each turns an authorized request into a response."""
