# What the writers of a history choose from. A key that ends in ! is always there; of a list under
# "one" one is taken, under "all" all; of any other list some, in any order.
/api/v1/namespaces/default/configmaps:
  apiVersion!: v1
  kind!: ConfigMap
  metadata!: &metadata
    labels: {a: {one: [x, y]}, b: {one: [x, ""]}}
    annotations: {a: {one: [x, y]}}
    finalizers: [a.b/c, a.b/d, a.b/e]
    ownerReferences:
    - {apiVersion!: v1, kind!: Node, name!: {one: [m, n]}, uid!: u1, blockOwnerDeletion: true}
    - {apiVersion!: v1, kind!: Node, name!: o, uid!: u2}
  data: {a: {one: [x, y, ""]}, b: {one: [x, y]}}
  binaryData: {c: {one: [eA==, eQ==]}}
/api/v1/namespaces/default/secrets:
  apiVersion!: v1
  kind!: Secret
  metadata!: {labels: {a: x}}
  data: {a: {one: [eA==, eQ==]}, b: eA==}
  stringData: {a: {one: [x, z]}, c: x}
/api/v1/namespaces/default/services:
  apiVersion!: v1
  kind!: Service
  metadata!: {labels: {a: {one: [x, y]}}}
  spec!:
    clusterIP!: None
    clusterIPs!: {all: [None]}
    selector!: {a!: {one: [x, y]}, b: x}
    sessionAffinity: {one: [None, ClientIP]}
    publishNotReadyAddresses: {one: [true, false]}
    ports:
    - {name!: a, port!: 53, protocol: TCP, targetPort: {one: [1, dns]}}
    - {name!: b, port!: 53, protocol!: UDP, appProtocol: x}
    - {name!: {one: [c, d]}, port!: 80, targetPort: {one: [80, 8080]}}
  status: {conditions: [
    {type!: A, status!: {one: ["True", "False"]}, reason!: R, message!: m, lastTransitionTime!: "2020-01-01T00:00:00Z"},
    {type!: B, status!: "True", reason!: {one: [R, S]}, message!: m, lastTransitionTime!: "2020-01-01T00:00:00Z"}]}
/apis/apps/v1/namespaces/default/deployments:
  apiVersion!: apps/v1
  kind!: Deployment
  metadata!: {labels: {a: {one: [x, y]}}, annotations: {a: x}}
  spec!:
    replicas: {one: [0, 1, 2]}
    paused: {one: [true, false]}
    selector!: {matchLabels!: {a!: x}}
    strategy: {one: [{type!: Recreate}, {type: RollingUpdate, rollingUpdate: {maxSurge: {one: [1, 50%]}}}]}
    template!:
      metadata!: {labels!: {a!: x, b: {one: [x, y]}}}
      spec!:
        nodeSelector: {a: {one: [x, y]}, b: x}
        tolerations: [{key!: a, operator!: Exists}, {key!: b, value: x}]
        securityContext: {runAsUser: {one: [0, 1]}, supplementalGroups: [1, 2]}
        volumes: [{one: [{name!: v, emptyDir!: {medium: Memory}}, {name!: v, configMap!: {name!: m}}]}]
        containers!:
        - name!: a
          image!: {one: ["i:1", "i:2"]}
          args: [x, y]
          env: [{name!: A, value: {one: [x, y, ""]}}, {name!: B, value: x}, {name!: C}]
          ports: [{containerPort!: 80, name: http}, {containerPort!: 81, protocol: {one: [TCP, UDP]}}]
          resources: {limits: {cpu: {one: ["1", 1000m, "2"]}, memory: 1Gi}}
        - {name!: b, image!: {one: ["i:1", i]}, imagePullPolicy: Never}
  status: {replicas: {one: [0, 2]}, observedGeneration: 1, updatedReplicas: 0}
/apis/example.com/v1/namespaces/default/shapes:
  apiVersion!: example.com/v1
  kind!: Shape
  metadata!: *metadata
  spec:
    replicas: {one: [0, 1, 2]}
    preset: {one: [x, y]}
    nullable: {one: [x, null]}
    atom: {a: {one: [x, y]}, b: x}
    map: {a: {one: [x, y]}, b: x}
    set: [x, y, z]
    list: [x, y]
    keyed: [{name!: a, zone: z, value: {one: [x, y]}}, {name!: a, zone!: other}, {name!: b, value: x}]
    free: {a: {one: [1, x, {b: 1, c: 2}, [1, 2]]}, d: {e: {f: {one: [1, 2]}}}}
  status: {replicas: {one: [0, 2]}, set: [x, y]}
