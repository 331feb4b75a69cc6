"""Response serialization: content negotiation, output formats and warnings. Pure.

Everything is JSON until it is sent; ``encode`` converts it to another media type.
"""
