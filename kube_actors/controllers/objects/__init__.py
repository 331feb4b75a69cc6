"""Shared controller functions for owners, adoption, names, pods and status.

They work on records and JSON; none calls the API.
"""
