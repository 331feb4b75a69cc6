"""Entry point of the guest's interpreter: loads the shim without making kube_actors importable."""

import importlib
import os
import sys
import types

if __name__ == "__main__":
    folder = os.path.dirname(os.path.abspath(__file__))
    sys.path[:] = [entry for entry in sys.path if os.path.abspath(entry) != folder]
    package = sys.modules["_guest_shim"] = types.ModuleType("_guest_shim")
    package.__path__ = [folder]
    template = importlib.import_module("_guest_shim.template")
    template.serve(int(sys.argv[1]), sys.argv[2], "no-namespaces" not in sys.argv[3:])
