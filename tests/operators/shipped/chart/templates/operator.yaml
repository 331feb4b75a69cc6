apiVersion: v1
kind: ServiceAccount
metadata: {name: shop}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: shop}
rules:
- {apiGroups: [shop.example, other.example], resources: ["*"], verbs: [list, watch]}
- {apiGroups: [""], resources: [configmaps, pods], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: shop}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: shop}
subjects: [{kind: ServiceAccount, name: shop, namespace: {{ .Release.Namespace }}}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: pages}
data: {greeting: hello}
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec:
  selector: {app: shop}
  ports: [{port: 443, targetPort: webhook}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: {name: shop}
webhooks:
- name: color.shop.example
  admissionReviewVersions: [v1]
  sideEffects: None
  clientConfig: {service: {name: shop, namespace: {{ .Release.Namespace }}}}
  rules: [{apiGroups: [shop.example], apiVersions: [v1], resources: [widgets], operations: [CREATE]}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      serviceAccountName: shop
      initContainers:
      - name: prepare
        image: tools:1
        command: [sh, -c, "printf once >>/out/starts"]
        volumeMounts: [{name: shared, mountPath: /out}]
      containers:
      - name: proxy
        image: {{ .Values.sidecar }}
        imagePullPolicy: Never
        # It fails at first, and is restarted.
        command: [sh, -c, "{{ .Values.sidecarStart }} && exit 3; httpd -f -p 8080 -h /www"]
        volumeMounts: [{name: pages, mountPath: /www}, {name: state, mountPath: /state}]
      - name: manager
        image: {{ .Values.image }}
        imagePullPolicy: Never
        args: [--namespace=$(NAMESPACE)]
        env: [{name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}]
        ports: [{name: webhook, containerPort: 9443}]
        securityContext: {runAsNonRoot: true, readOnlyRootFilesystem: true}
        volumeMounts: [{name: shared, mountPath: /shared}, {name: certs, mountPath: /certs}]
      volumes:
      - {name: shared, emptyDir: {}}
      - {name: state, emptyDir: {}}
      - {name: pages, configMap: {name: pages}}
      - {name: certs, secret: {secretName: webhook-cert, defaultMode: 0400}}
