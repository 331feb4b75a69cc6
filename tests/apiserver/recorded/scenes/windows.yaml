# What pods say for Windows, and the annotation that came before a load balancer's source ranges.
scenes: 30
words:
  flag: {one: [true, true, false]}
  options:
    hostProcess?: ~flag
    gmsaCredentialSpecName??: (a|a.b|A_|)
    gmsaCredentialSpec??: (x|)
    runAsUserName?:
      one: [u, "a\nb", '(|a|N T|ex.com|.a|a:|sixteen_letters_|sixteen-letters-x|a\b)\(u|u|u|u@|. .|a/b|)', ""]
  context: {windowsOptions: ~options}
  spec:
    containers: [{name: a, image: i, securityContext?: ~context}]
    initContainers?: [{name: i, image: i, securityContext?: ~context}]
    securityContext?: ~context
    hostNetwork?: ~flag
    os??: {name: (linux|windows)}
given:
- namespaces/$n: {}
- serviceaccounts/default: {}
asked:
- times: 12
  least: 12
  of: {do: "POST pods?dryRun=All", body: {metadata: {name: p}, spec: ~spec}}
- do: "POST services?dryRun=All"
  body:
    metadata: {name: s, annotations: {service.beta.kubernetes.io/load-balancer-source-ranges: "(10.0.0.0/8|x, 10.0.0.0/8| |10.0.0.0/8, 11.0.0.0/8 )"}}
    spec: {type: (ClusterIP|LoadBalancer|LoadBalancer), ports: [{port: 80}], loadBalancerSourceRanges??: [10.0.0.0/8]}
