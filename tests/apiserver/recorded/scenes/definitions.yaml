# Definitions of custom kinds: which schemas are taken, and what they make of objects that are created and changed.
scenes: 120
words:
  few: {one: [0, 1, 2, 3]}
  word: (a|a|b|ab|abc||1)
  rule: {rule: "(self == oldSelf|self != oldSelf|size(self) > 1|size(self) <= size(oldSelf)|false)", message??: said, messageExpression??: "('of ' + string(size(self))|'')", reason??: FieldValueForbidden}
  rules: [~rule]
  text: {type: string, maxLength: {one: [1, 2, 9]}, minLength??: 2, enum??: [a, ab], pattern??: ^a, default??: a, nullable??: true, x-kubernetes-validations??: ~rules}
  number: {type: integer, minimum?: 1, maximum??: 2, default??: 1, x-kubernetes-validations??: [{rule: (self >= oldSelf|self != 2)}]}
  entry: {type: object, required: [k], properties: {k: {type: string, maxLength: 9}, v: ~number, w: ~text}, x-kubernetes-validations??: [{rule: (has(self.v)|self.v == oldSelf.v|self == oldSelf), fieldPath??: .v}]}
  sound:
    type: object
    required??: [(t|n|l)]
    properties:
      t: ~text
      n: ~number
      l: {type: array, maxItems: {one: [2, 9]}, items: {type: string, maxLength: 2, nullable??: true}, x-kubernetes-list-type?: (set|atomic), x-kubernetes-validations??: ~rules}
      e: {type: array, maxItems: 9, items: ~entry, x-kubernetes-list-type: map, x-kubernetes-list-map-keys: [k], x-kubernetes-validations??: ~rules}
      m: {type: object, maxProperties: {one: [1, 9]}, additionalProperties: ~text, default??: {}, x-kubernetes-validations??: ~rules}
    x-kubernetes-validations??: [{rule: "(has(self.t) == has(oldSelf.t)|self.n > 1|!has(self.l))"}]
    (oneOf|anyOf|allOf)??: [{required: [t]}, {required: [n]}]
  value:
    t?: {one: [~word, ~word, ~word, null, 1]}
    n?: ~few
    l?: [{times: 3, least: 0, of: {one: [~word, ~word, ~word, ~word, null]}}]
    e?: [{times: 2, of: {k: (a|b), v?: ~few, w??: ~word}}]
    m?: {(a|b): ~word, c??: {one: [~word, null]}}
  schema:
    one:
    - {type: (string|integer|boolean)}
    - {type?: (string|integer|number), default??: {one: [a, 1, null]}, format??: (date-time|int32|byte|x), pattern??: "(a|[)", nullable??: true, enum??: [1], x-kubernetes-int-or-string??: true, x-kubernetes-validations??: [~costly]}
    - {type: (object|object|object|), properties?: {(a|metadata|kind|a-b): ~schema, b?: ~schema}, additionalProperties??: {one: [true, false, ~schema]}, required??: [a], default??: {one: [{}, {a: 1}, {z: 1}]}, x-kubernetes-preserve-unknown-fields??: true, x-kubernetes-embedded-resource??: true, x-kubernetes-map-type??: (atomic|granular), x-kubernetes-validations??: [~costly]}
    - {type: array, items: ~schema, maxItems?: {one: [10, 10000]}, uniqueItems??: true, x-kubernetes-list-type?: (set|map|atomic), x-kubernetes-list-map-keys??: [(a|b)], x-kubernetes-validations?: [~costly]}
    - {type: (object|string), (anyOf|allOf): [{one: [~schema, {properties: {a: {minimum: 1}}}, {description: a}]}]}
  costly: {rule: "(true|self == oldSelf|self.all(x, self.all(y, x == y))|self.all(x, x.contains('a'))|self.matches('a+b')|self.a == 1|has(self.b)|size(self) > 0|self|oldSelf.hasValue())", optionalOldSelf??: true, fieldPath??: (.a|a|.z)}
given:
- namespaces/$n: {}
- customresourcedefinitions/things.$n.example.com:
    spec: {group: $n.example.com, scope: Namespaced, names: {plural: things, kind: Thing}, versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, properties: {spec: ~sound}}}}]}
asked:
- times: 5
  least: 5
  of: {do: POST /apis/$n.example.com/v1/namespaces/$n/things, body: {apiVersion: $n.example.com/v1, kind: Thing, metadata: {name: o$i}, spec: ~value}, whole: true}
- times: 12
  least: 12
  of: {do: "MERGE /apis/$n.example.com/v1/namespaces/$n/things/o(0|1|2|3|4)?dryRun=All", body: {spec: ~value}, whole: true}
- times: 10
  least: 10
  of:
    do: POST customresourcedefinitions?dryRun=All
    body:
      metadata: {name: others.example.com}
      spec: {group: example.com, scope: Namespaced, names: {plural: others, kind: Other}, versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, properties: {spec: ~schema}}}}]}
