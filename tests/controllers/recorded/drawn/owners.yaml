# The garbage collector: owners of owners, circles, and every way to delete while finalizers hold.
workloads: 120
rounds: 5
round_s: 12
kinds: configmaps
told: .metadata.(finalizers|deletionTimestamp|name|ownerReferences...name)
words:
  map: {top: {metadata: {finalizers??: [a.b/held]}}}
  owners: {$n-(a|a|b|c|d): {one: [true, false]}, $n-(a|b|c|d|e)??: {one: [true, false]}}
first:
- cm/$n-a: ~map
- cm/$n-b: ~map
- cm/$n-c: ~map
- cm/$n-d: ~map
- cm/$n-e: ~map
- own cm/$n-b: {$n-a: {one: [true, false]}}
- own cm/$n-c: ~owners
- own cm/$n-d: ~owners
- own cm/$n-e: ~owners
then:
- one:
  - delete cm/$n-(a|a|b|c|d): (Foreground|Foreground|Background|Orphan)
  - delete cm/$n-(a|a|b|c|d): (Foreground|Foreground|Background|Orphan)
  - patch cm/$n-(a|b|c|d|e): {metadata: {finalizers: null}}
  - own cm/$n-(a|b|c|d|e): ~owners
  - cm/$n-a: {}
