image: shop:1
sidecar: tools:1
