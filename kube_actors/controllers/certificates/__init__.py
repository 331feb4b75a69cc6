"""CertificateSigningRequest (CSR) controllers: approver, signer and cleaner.

Requests for external signers are only cleaned up, never signed here.
"""

from kube_actors.controllers.certificates.requests import certificate_requests

__all__ = ["certificate_requests"]
