site_name: kube_actors
docs_dir: ../docs
site_dir: ../build/docs
use_directory_urls: false
theme: {name: readthedocs, highlightjs: false, navigation_depth: 2}
extra_css: [style.css]
hooks: [mkdocs_hooks.py]
validation: {omitted_files: warn, unrecognized_links: warn, anchors: warn}
nav:
  - Start: [Overview: index.md, install.md, quickstart.md, concepts.md, platforms.md]
  - Guides:
      - replace-kind.md
      - embedding.md
      - pytest.md
      - recipes.md
      - connecting.md
      - actors.md
      - controllers.md
      - plugins.md
      - faults.md
      - chaos-run.md
      - campaigns.md
      - chaos-mesh.md
      - public-applications.md
      - pod-faults.md
      - real-pod-faults.md
      - virtual-time.md
      - operators.md
      - operator-discovery.md
      - operator-verdicts.md
      - operator-search.md
      - python-operators.md
      - operator-stand-ins.md
      - go-operators.md
      - public-operators.md
      - public-programs.md
      - operator-deployments.md
      - operator-scenarios.md
      - simulation.md
      - lab.md
      - lab-compare.md
      - lab-explore.md
      - lab-step.md
      - linearizability.md
      - replicated.md
      - maelstrom.md
      - consensus.md
      - runtimes.md
      - simulated-pods.md
      - python-pods.md
      - coroutine-pods.md
      - images.md
      - exec.md
      - networking.md
      - simulated-network.md
      - scheduling.md
      - processes.md
      - backup.md
      - etcd-api.md
      - etcd-engine.md
      - auth.md
      - observability.md
      - messages.md
  - Experiments:
      - experiments/wan-elections.md
      - experiments/timeout-range.md
      - experiments/partial-partitions.md
      - experiments/flexible-quorums.md
      - experiments/three-protocols.md
      - experiments/kubernetes.md
  - Reference:
      - cli.md
      - reference.md
      - fault-reference.md
      - file-formats.md
      - limits.md
      - pod-lifecycle.md
      - differences.md
      - conformance.md
      - compatibility.md
      - benchmarks.md
      - credits.md
  - Internals:
      - architecture.md
      - packages.md
      - invariants.md
      - design.md
      - Security policy: security-policy.md
      - security.md
      - contributing.md
plugins:
  - search
  - mkdocstrings:
      handlers:
        python:
          paths: [..]
          options: {show_root_heading: true, show_source: false, inherited_members: true, filters: ["!^_"]}
