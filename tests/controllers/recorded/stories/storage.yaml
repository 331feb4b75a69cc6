sc/wait: {top: {provisioner: kubernetes.io/no-provisioner, volumeBindingMode: WaitForFirstConsumer}}
sc/none: {top: {provisioner: kubernetes.io/no-provisioner}}
sc/ext: {top: {provisioner: a.b/c}}
pv/w: {storageClassName: wait}
pv/free: {storageClassName: free}
pv/named: {storageClassName: named}
pv/block: {storageClassName: block, volumeMode: Block}
pv/sel: {storageClassName: sel}
pv/pre: {storageClassName: other, claimRef: {namespace: t, name: pre}}
pv/presmall: {storageClassName: presmall, claimRef: {namespace: t, name: presmall}}
pv/rel: {storageClassName: rel}
pv/again: {storageClassName: again}
pv/lost: {storageClassName: lost}
pv/back: {storageClassName: back}
pv/del: {storageClassName: del, persistentVolumeReclaimPolicy: Delete}
pv/scaled0: {claimRef: {namespace: t, name: v-scaled-0}}
pv/scaled1: {claimRef: {namespace: t, name: v-scaled-1}}
pv/kept: {claimRef: {namespace: t, name: v-kept-0}}
wait: 3
---
pvc/w: {storageClassName: wait}
pvc/idle: {storageClassName: wait}
pvc/none: {storageClassName: none}
pvc/ext: {storageClassName: ext}
pvc/plain: {storageClassName: ""}
pvc/named: {storageClassName: named, volumeName: named}
pvc/class: {storageClassName: other, volumeName: free}
pvc/large: {storageClassName: free, volumeName: free, resources: {requests: {storage: 9Gi}}}
pvc/many: {storageClassName: free, volumeName: free, accessModes: [ReadWriteMany]}
pvc/block: {storageClassName: block, volumeName: block}
pvc/sel: {storageClassName: sel, selector: {matchLabels: {x: z}}}
pvc/pre: {storageClassName: pre}
pvc/presmall: {storageClassName: presmall, resources: {requests: {storage: 9Gi}}}
pvc/rel: {storageClassName: rel}
pvc/again: {storageClassName: again}
pvc/lost: {storageClassName: lost}
pvc/back: {storageClassName: back}
pvc/del: {storageClassName: del}
pod/w: {volumes: [{name: v, persistentVolumeClaim: {claimName: w}}]}
pod/eph: {volumes: [{name: v, ephemeral: {volumeClaimTemplate: {metadata: {labels: {x: z}}, spec: {storageClassName: ext, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}}}]}
sts/scaled:
  replicas: 2
  persistentVolumeClaimRetentionPolicy: {whenScaled: Delete}
  volumeClaimTemplates: &claims [{metadata: {name: v}, spec: {storageClassName: "", accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]
sts/kept: {persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}, volumeClaimTemplates: *claims}
wait: 40
---
pvc/taken: {storageClassName: named, volumeName: named}
pv/late: {storageClassName: named, claimRef: {namespace: t, name: named}}
patch sts/scaled: {spec: {replicas: 1}}
delete pvc/rel: Background
delete pvc/again: Background
delete pvc/del: Background
delete pvc/w: Background
delete pv/lost: Background
delete pv/back: Background
patch pv/lost: {metadata: {finalizers: null}}
patch pv/back: {metadata: {finalizers: null}}
wait: 20
---
patch pv/again: {spec: {claimRef: null}}
pv/back: {storageClassName: back}
wait: 35
