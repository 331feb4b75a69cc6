"""The containers of a ``PythonImage`` on a simulated node.

Each Python command is a guest process of the simulated machine. The shell and a few utilities are
interpreted here, so that they take virtual time too. Any other program is rejected by name.
"""
