job/indexed: {completions: 3, parallelism: 2, completionMode: Indexed}
job/queue: {parallelism: 2}
job/zero: {completions: 0}
job/foreign: {managedBy: a.b/c}
job/ttl: {ttlSecondsAfterFinished: 1}
job/suspended: {suspend: true}
job/late: {activeDeadlineSeconds: 3, pod: {simulate: {run-s: 999, stop-s: 2, exit-code: 1}}}
job/backoff: {backoffLimit: 1, pod: &failing {simulate: {exit-code: 1}}}
job/onfail: {backoffLimit: 1, pod: {restartPolicy: OnFailure, simulate: {exit-code: 1}}}
job/perindex: {completions: 2, parallelism: 2, completionMode: Indexed, backoffLimitPerIndex: 1, pod: *failing}
job/maxfailed: {completions: 4, completionMode: Indexed, backoffLimitPerIndex: 0, maxFailedIndexes: 1, pod: *failing}
job/policy: {podFailurePolicy: {rules: [{action: FailJob, onExitCodes: {operator: In, values: [1]}}]}, pod: *failing}
job/success: {completions: 3, completionMode: Indexed, successPolicy: {rules: [{succeededIndexes: "0"}]}, pod: {simulate: {run-s: 2}}}
job/pause: {pod: &long {simulate: {run-s: 999, stop-s: 3}}}
job/killed: {backoffLimit: 0, pod: *long}
job/elastic: {completions: 3, parallelism: 3, completionMode: Indexed, pod: *long}
job/disrupt: {podFailurePolicy: {rules: [{action: Ignore, onPodConditions: [{type: DisruptionTarget}]}]}, pod: {simulate: {run-s: 999, stop-s: 999}, terminationGracePeriodSeconds: 2}}
cronjob/plain: {schedule: "* * * * *"}
cronjob/hist: {schedule: "* * * * *", timeZone: Etc/UTC, successfulJobsHistoryLimit: 0}
cronjob/forbid: {schedule: "* * * * *", concurrencyPolicy: Forbid, pod: *long}
cronjob/replace: {schedule: "* * * * *", concurrencyPolicy: Replace, pod: *long}
wait: 30
---
patch job/pause: {spec: {suspend: true}}
patch job/elastic: {spec: {completions: 1, parallelism: 1}}
delete pod/killed*: Background
evict pod/disrupt*:
wait: 20
---
patch job/pause: {spec: {suspend: false}}
wait: 85
