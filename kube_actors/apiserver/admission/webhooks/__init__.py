"""Mutating and validating admission webhooks: configurations, requests and responses.

``AdmissionWebhooks`` tracks the stored configurations. ``review`` builds the AdmissionReview,
``parse_review_response`` verifies the response as kube-apiserver does, and ``ReinvocationContext``
decides on reinvocation. All of it is pure: the verb handlers make the calls.
"""
