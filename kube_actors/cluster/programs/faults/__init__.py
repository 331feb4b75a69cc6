"""The effects of DNS, HTTP and bandwidth faults on the programs of the simulated machine.

Each class follows the injector's active faults, and counts what they affect on their handles. While
none of its faults is active, the machine does not consult it.
"""
