"""CertificateSigningRequest (CSR) controllers: approver, signer and cleaner.

Requests for external signers are only cleaned up, never signed here.
"""
