site_name: kube_actors
docs_dir: ../docs
site_dir: ../build/docs
use_directory_urls: false
theme: {name: readthedocs, highlightjs: false}
nav: [index.md, embedding.md, platforms.md, simulated-pods.md, images.md, connecting.md, faults.md, operators.md, chaos-run.md, consensus.md, etcd-engine.md, etcd-api.md, recipes.md, compatibility.md, pod-lifecycle.md, file-formats.md, limits.md, conformance.md, reference.md]
plugins:
  - search
  - mkdocstrings:
      handlers:
        python:
          paths: [..]
          options: {show_root_heading: true, show_source: false, inherited_members: true, filters: ["!^_"]}
