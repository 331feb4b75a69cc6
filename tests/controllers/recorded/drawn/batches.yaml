# Jobs whose pods run on, end or fail at once, while they are suspended, scaled and lose pods.
workloads: 70
rounds: 5
words:
  count: {one: [0, 1, 2, 3]}
  pod: {one: [{simulate: {run-s: 999, stop-s: 4, exit-code: 1}}, {simulate: {run-s: 999, stop-s: 4}}, {simulate: {run-s: 999, stop-s: 999}, terminationGracePeriodSeconds: 999}]}
  brief: {simulate: {run-s: 3, exit-code: {one: [0, 0, 1, 2]}}}
  rules: {rules: [{action: (FailJob|Count), onExitCodes: {operator: (In|NotIn), values: [1]}}]}
first:
- job/$n:
    one:
    - {pod: ~pod, parallelism: ~count, completions?: ~count, suspend??: true, backoffLimit: 0, podReplacementPolicy?: Failed}
    - {pod: ~pod, parallelism: ~count, completions: ~count, completionMode: Indexed, suspend??: true, backoffLimit: 0}
    - {pod: ~pod, parallelism: 2, completions: 3, completionMode: Indexed, backoffLimitPerIndex: 0, maxFailedIndexes?: ~count}
    - {pod: ~brief, parallelism: 1, completions?: ~count, suspend?: true, backoffLimit: 0, podFailurePolicy?: ~rules}
    - {pod: ~brief, parallelism: 1, completions: 3, completionMode: Indexed, backoffLimit: 0, successPolicy: {rules: [{succeededIndexes: (0|1-2), succeededCount?: 1}]}}
then:
- one:
  - patch job/$n: {spec: {suspend: {one: [true, false]}}}
  - patch job/$n: {spec: {suspend: false}}
  - patch job/$n: {spec: {parallelism: ~count}}
  - patch job/$n: {spec: {one: [{parallelism: 1, completions: 1}, {parallelism: 3, completions: 3}, {activeDeadlineSeconds: 1}]}}
  - clear pod/$n: {}
