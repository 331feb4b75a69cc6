"""Handlers for the subresources other than ``status``, such as ``log``, ``exec`` and ``scale``.

``find_subresource`` and ``find_review`` look up the handler of a request.
"""
