"""The built-in protocols and their mutants."""
