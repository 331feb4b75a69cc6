"""Custom resources: the kinds that CRDs define, and conversion between their versions.

``ServedKinds`` tracks the stored CustomResourceDefinitions and provides an immutable registry, read
once per request. ``Conversion`` converts stored objects to the requested version and back, through
a conversion webhook if the CRD names one.

Custom resources are stored as written. An object written under an older schema, recognized by its
revision, is pruned, defaulted and converted on read. Newer objects are passed on as bytes.
"""
