"""PodSecurity admission plugin: enforces the Pod Security Standards by namespace labels.

``table`` lists every control with the versions of the standards that include it; a control is a
plain function of a pod's metadata and spec. ``evaluation`` evaluates a namespace's policy for one
request, giving a denial, warnings and audit annotations. Controls and messages are those of
``k8s.io/pod-security-admission`` for 1.37, which has no exemptions by default.
"""
