"""The built-in protocols and their mutants.

Each module holds one protocol. The loader imports it on first use.
"""
