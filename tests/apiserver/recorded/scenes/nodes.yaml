# The node authorizer and NodeRestriction: what a kubelet may read and write, of its own and of others'.
scenes: 100
words:
  node: system:node:$n system:nodes
  owner: {apiVersion: v1, kind: (Node|Node|Pod), name: $n(||-other), uid: u, controller?: true, blockOwnerDeletion??: true}
  volume:
    one:
    - {name: v, secret: {secretName: (a|b)}}
    - {name: v, configMap: {name: (a|b)}}
    - {name: v, persistentVolumeClaim: {claimName: (a|b)}}
    - {name: v, projected: {sources: [{one: [{secret: {name: a}}, {configMap: {name: b}}, {serviceAccountToken: {path: t, audience?: x}}]}]}}
    - {name: v, csi: {driver: d, nodePublishSecretRef: {name: b}}}
    - {name: v, ephemeral: {volumeClaimTemplate: {spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}}}
    - {name: v, emptyDir: {}}
  box: {name: c, image: i, envFrom??: [{one: [{secretRef: {name: (a|b)}}, {configMapRef: {name: a}}]}], env??: [{name: E, valueFrom: {(secretKeyRef|configMapKeyRef): {name: b, key: k}}}]}
  spec: {nodeName: $n(||||-other), containers: [~box], volumes?: [~volume], imagePullSecrets??: [{name: a}], serviceAccountName??: own, resourceClaims??: [{name: r, resourceClaimName: a}]}
  label: {"(a|kubernetes.io/hostname|kubernetes.io/x|node-role.kubernetes.io/x|node-restriction.kubernetes.io/x|a.node.kubernetes.io/x|kubelet.kubernetes.io/x|topology.kubernetes.io/zone|x.k8s.io/y)": v}
  claim: {spec: {accessModes: [ReadWriteOnce], volumeName?: $n, storageClassName: "", resources: {requests: {storage: 1Gi}}}}
  read: (secrets|configmaps|persistentvolumeclaims|resourceclaims|serviceaccounts|pods)
given:
- namespaces/$n: {}
- serviceaccounts/default: {}
- serviceaccounts/own: {}
- nodes/$n: {}
- nodes/$n-other: {}
- pods/a: {spec: ~spec}
- pods/b: {spec: ~spec}
- persistentvolumeclaims/a: ~claim
- persistentvolumes/$n: {spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, claimRef?: {namespace: $n, name: a}, csi: {driver: d, volumeHandle: h, (nodePublishSecretRef|nodeStageSecretRef|controllerPublishSecretRef): {namespace: $n, name: c}}}}
- volumeattachments/$n: {spec: {attacher: a, nodeName: $n(|-other), source: {persistentVolumeName: $n}}}
asked:
- times: 30
  least: 30
  of:
    one:
    - &read {as: ~node, do: "GET ~read(/a|/a|/b|/b|/c|/own|/a-v||?fieldSelector=metadata.name=a|?fieldSelector=spec.nodeName=$n)"}
    - *read
    - *read
    - {as: ~node, do: "GET (persistentvolumes/$n|volumeattachments/$n|nodes/$n|nodes/$n-other|nodes|csinodes/$n|csinodes/$n-other|leases@kube-node-lease/$n|leases@kube-node-lease/x|leases/$n|pods@?fieldSelector=spec.nodeName=$n-other|resourceslices|runtimeclasses/x|namespaces/$n)"}
    - {as: ~node, do: "DELETE (pods/a|pods/b|pods/c|nodes/$n|nodes/$n-other|secrets/a|csinodes/$n|csinodes/x|leases@kube-node-lease/x|resourceslices)?dryRun=All"}
    - {as: ~node, do: "MERGE nodes/$n(|||-other)(||/status)?dryRun=All", body: {metadata?: {labels?: ~label, ownerReferences??: [~owner]}, spec??: {one: [{taints: [{key: k, effect: NoSchedule}]}, {unschedulable: true}]}}}
    - {as: "system:node:$n-new system:nodes", do: "POST nodes?dryRun=All", body: {metadata: {name: $n-(new|new|new|else), labels?: ~label}, spec?: {taints: [{key: k, effect: NoSchedule}]}}}
    - {as: ~node, do: "MERGE pods/(a|b)(/status|/status|/status|)?dryRun=All", body: {metadata?: {(labels|annotations): {a: b}}, status: {message: m, resourceClaimStatuses??: [{name: r, resourceClaimName: x}]}}}
    - {as: ~node, do: "POST pods?dryRun=All", body: {metadata: {name: m, annotations: {(kubernetes.io/config.mirror|kubernetes.io/config.mirror|kubernetes.io/config.mirror|a): x}, ownerReferences?: {one: [[~owner], [~owner], [~owner, {apiVersion: v1, kind: Node, name: x, uid: v}]]}}, spec: ~spec}}
    - {as: ~node, do: "POST pods/a/eviction?dryRun=All", body: {apiVersion: policy/v1, kind: Eviction, metadata: {name: a}}}
    - {as: ~node, do: POST serviceaccounts/(default|own)/token, body: {spec: {audiences?: [(x|y)], boundObjectRef?: {apiVersion: v1, kind: (Pod|Pod|Pod|Secret|Node), name: (a|b|c), uid?: u}}}}
    - {as: ~node, do: "MERGE persistentvolumeclaims/a(/status|/status|)?dryRun=All", body: {status: {capacity?: {storage: 2Gi}, phase??: Lost}, metadata??: {labels: {a: b}}}}
    - {as: ~node, do: "POST (leases@kube-node-lease|leases)?dryRun=All", body: {metadata: {name: $n(|-other)}}}
    - {as: ~node, do: "POST csinodes?dryRun=All", body: {metadata: {name: $n(|-other)}, spec: {drivers: []}}}
    - {as: ~node, do: "POST resourceslices?dryRun=All", body: {metadata: {name: s}, spec: {driver: a.b, nodeName: $n(|-other), pool: {name: p, resourceSliceCount: 1}}}}
    - {as: "(system:node:$n|system:node: system:nodes|$n system:nodes)", do: GET (secrets/a|nodes/$n)}
