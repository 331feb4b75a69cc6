site_name: kube_actors
docs_dir: ../docs
site_dir: ../build/docs
use_directory_urls: false
theme: {name: readthedocs, highlightjs: false, navigation_depth: 3}
extra_css: [style.css]
hooks: [mkdocs_hooks.py]
validation: {omitted_files: warn, unrecognized_links: warn, anchors: warn}
nav:
  - Overview: index.md
  - install.md
  - which-command.md
  - Tutorials: [quickstart.md, replace-kind.md, chaos-run.md, operators.md, Write a protocol: lab.md]
  - How-to guides:
      - troubleshooting.md
      - Use a cluster: [embedding.md, servers.md, pytest.md, recipes.md, connecting.md, exec.md]
      - Inject faults: [faults.md, virtual-time.md, skipped-time.md, pod-faults.md, real-pod-faults.md, chaos-mesh.md]
      - Test operators: [operator-setup.md, operator-recording.md, operator-scenarios.md, operator-stand-ins.md]
      - Run pods: [runtimes.md, simulated-pods.md, python-pods.md, coroutine-pods.md, images.md, networking.md]
      - Extend the cluster: [actors.md, controllers.md, plugins.md, messages.md]
      - Work with consensus:
          - lab-workloads.md
          - lab-compare.md
          - lab-explore.md
          - lab-step.md
          - linearizability.md
          - replicated.md
          - maelstrom.md
          - consensus.md
          - simulation.md
      - Operate a cluster: [processes.md, backup.md, etcd-api.md, etcd-engine.md, auth.md, observability.md]
      - contributing.md
  - Explanation:
      - concepts.md
      - time-and-pods.md
      - operator-verdicts.md
      - simulated-network.md
      - Case studies: [public-applications.md, public-operators.md, public-programs.md]
      - Experiments:
          - experiments/wan-elections.md
          - experiments/timeout-range.md
          - experiments/partial-partitions.md
          - experiments/flexible-quorums.md
          - experiments/three-protocols.md
          - experiments/epaxos.md
          - experiments/kubernetes.md
      - Internals: [architecture.md, packages.md, invariants.md, design.md, security.md]
  - Reference:
      - Commands: [cli.md, run-reference.md, chaos-reference.md, operator-reference.md, lab-reference.md, campaigns.md]
      - reference.md
      - low-level.md
      - fault-reference.md
      - file-formats.md
      - waiting.md
      - sockets.md
      - Kubernetes behaviour: [differences.md, pod-lifecycle.md, scheduling.md, conformance.md]
      - limits.md
      - platforms.md
      - compatibility.md
      - benchmarks.md
      - Security policy: security-policy.md
      - credits.md
plugins:
  - search
  - mkdocstrings:
      handlers:
        python:
          paths: [..]
          options:
            heading_level: 3
            show_root_heading: true
            show_source: false
            inherited_members: true
            filters: ["!^_"]
            docstring_options: {warnings: false}  # griffe cannot see the parameters of attrs classes.
