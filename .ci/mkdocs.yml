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
  - Tutorials: [quickstart.md, envtest.md, replace-kind.md, chaos-run.md, operators.md, write-a-controller.md, Write a protocol: lab.md]
  - How-to guides:
      - troubleshooting.md
      - Use a cluster: [embedding.md, pytest.md, connecting.md]
      - Inject faults: [faults.md, upgrades.md, virtual-time.md, skipped-time.md, pod-faults.md, crash-points.md, histories.md, chaos-mesh.md]
      - Test operators: [operator-suites.md, operator-setup.md, operator-scenarios.md]
      - Run pods: [runtimes.md, simulated-pods.md, python-pods.md, coroutine-pods.md, networking.md]
      - Extend the cluster: [actors.md, controllers.md, plugins.md]
      - Work with consensus:
          - lab-workloads.md
          - lab-compare.md
          - lab-explore.md
          - lab-step.md
          - linearizability.md
          - store-protocol.md
          - replicated.md
          - maelstrom.md
          - consensus.md
      - Operate a cluster: [operations.md, observability.md, etcd.md]
  - Explanation:
      - concepts.md
      - simulated-network.md
      - security.md
      - public-software.md
      - Experiments:
          - experiments/wan-elections.md
          - experiments/timeout-range.md
          - experiments/partial-partitions.md
          - experiments/flexible-quorums.md
          - experiments/three-protocols.md
          - experiments/epaxos.md
          - experiments/kubernetes.md
  - Reference:
      - Commands: [cli.md, run-reference.md, chaos-reference.md, lab-reference.md, campaigns.md]
      - reference.md
      - low-level.md
      - fault-reference.md
      - checks.md
      - file-formats.md
      - Kubernetes behaviour: [differences.md, pod-lifecycle.md]
      - limits.md
      - compatibility.md
      - changelog.md
      - benchmarks.md
      - Security policy: security-policy.md
      - credits.md
  - For contributors:
      - contributing.md
      - architecture.md
      - internals/packages.md
      - internals/invariants.md
      - internals/design.md
      - internals/formats.md
      - internals/simulation.md
      - internals/fidelity.md
      - internals/bug-finders.md
      - internals/security.md
      - internals/platforms.md
      - internals/benchmarks.md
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
