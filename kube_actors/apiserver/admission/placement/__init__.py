"""Admission plugins that affect pod placement and priority. Each plugin has its own file."""
