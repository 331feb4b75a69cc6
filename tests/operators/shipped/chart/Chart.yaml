apiVersion: v2
name: shop
version: 1.0.0
annotations:
  artifacthub.io/crdsExamples: |
    - apiVersion: shop.example/v1
      kind: Widget
      metadata: {name: offered}
      spec: {image: "never-built:1"}
