image: shop:1
sidecar: tools:1
sidecarStart: mkdir /state/ran
