# What CEL makes of expressions, told through the warnings of a validating policy.
# `object.data.e` is empty: it keeps a conversion that fails from doing so when the policy is compiled.
scenes: 250
words:
  int:
    one:
    - (0|1|2|3|-1|7|9223372036854775807)
    - (0|1|2|3)
    - "(~int (+|-|*|/|%) ~int)"
    - "size(~text)"
    - "~ints.(size|sum|min|max)()"
    - "~text.(indexOf|lastIndexOf)(~text)"
    - "~text.(indexOf|lastIndexOf)(~text, ~int)"
    - "~ints.(indexOf|lastIndexOf)(~int)"
    - "~ints[~int]"
    - "int(~double + double(size(object.data.e)))"
    - "int(object.data.e + ~text)"
    - "~quantity.asInteger()"
    - "sign(~quantity)"
    - "~quantity.compareTo(~quantity)"
    - "~time.(getFullYear|getMonth|getDate|getDayOfMonth|getDayOfWeek|getDayOfYear|getHours|getMilliseconds)((|'+02:00'|'Asia/Tokyo'))"
    - "~duration.(getHours|getMinutes|getSeconds|getMilliseconds)()"
    - "~ints[?~int].orValue(~int)"
    - "(~bool ? ~int : ~int)"
    - "~version.(major|minor|patch)()"
    - "~version.compareTo(~version)"
    - "~cidr.prefixLength()"
    - "~ip.family()"
  double: {one: ["(0.0|1.5|-2.5|1e21|1e-7|100000000.0|0.1)", "double(~int)", "(~double (+|*|/) ~double)", "~quantity.asApproximateFloat()", "double(object.data.e + ~text)"]}
  text:
    one:
    - "'(|a|ab|abab|a,b,|A b|é漢|1|-1|1.5| a )'"
    - "'(a|b|,)'"
    - "(~text + ~text)"
    - "~text.(lowerAscii|upperAscii|trim)()"
    - "~text.substring(~int)"
    - "~text.substring(~int, ~int)"
    - "~text.charAt(~int)"
    - "~text.replace(~text, ~text)"
    - "~text.replace(~text, ~text, ~int)"
    - "~texts.join(~text)"
    - "~text.find(~pattern)"
    - "strings.quote(~text)"
    - "string(~any)"
    - "'(%s|%d|%x|%b|%o)'.format([~int])"
    - "'(%s|%f|%.1f|%e)'.format([~double])"
    - "'%s'.format([~shown])"
    - "~url.(getScheme|getHost|getHostname|getPort|getEscapedPath)()"
    - "object.data(.a|.b|['a']|.?b.orValue('z')|.?a.value())"
    - "format.(dns1123Label|dns1123Subdomain|dns1035Label|qualifiedName|labelValue|dns1123LabelPrefix|uuid|date|byte)().validate(~text).orValue([]).join('/')"
  shown: {one: [~ints, ~texts, ~bool, ~duration, ~time, "{'b': ~int, 'a': ~int}", "null"]}
  any: {one: [~int, ~double, ~bool, ~duration, ~time, ~ip, "~cidr.masked()", "uint(size(object.data.e) + ~int)"]}
  pattern: "'(a|a*|^b|[a-z]+|.|[0-9]|a{2}|[[:upper:]])'"
  bool:
    one:
    - (true|false)
    - "(~int (<|==|>=) ~int)"
    - "(~text (<|==) ~text)"
    - "(~int < ~double)"
    - "(~bool && ~bool)"
    - "(~bool || ~bool)"
    - "~text.(contains|startsWith|endsWith)(~text)"
    - "~text.matches(~pattern)"
    - "~ints.(all|exists|exists_one)(x, 6 / x > ~int)"
    - "~ints.(all|exists|existsOne)(i, x, i < x)"
    - "~texts.isSorted()"
    - "(~int in ~ints)"
    - "sets.(contains|equivalent|intersects)(~ints, ~ints)"
    - "~quantity.(isLessThan|isGreaterThan)(~quantity)"
    - "~quantity.isInteger()"
    - "(isQuantity|isURL|isIP|isCIDR|isSemver)('(1|1Ki|1e3|1.K|/a|a|a:b|http://a b|1.2.3.4|01.2.3.4|::ffff:1.2.3.4|fe80::1%a|1.2.3.4/24|1.2.3|v1.2.3|1.02.3|1.2.3-01)')"
    - "~ip.(isLoopback|isUnspecified|isGlobalUnicast|isLinkLocalUnicast|isLinkLocalMulticast)()"
    - "~cidr.containsIP(~ip)"
    - "~cidr.containsCIDR(~cidr)"
    - "has(object.data.(a|b))"
  ints: {one: ["[(1|2, 1|1, 2, 2|0, 3)]", "[~int, ~int]", "(~ints + ~ints)", "~ints.filter(x, x > ~int)", "~ints.map(x, x * ~int)", "~ints.transformList(i, x, i + x)"]}
  texts: {one: ["['(a|b)', '(a|b|)']", "~text.split(~text)", "~text.split(~text, ~int)", "~text.findAll(~pattern)", "~text.findAll(~pattern, ~int)"]}
  quantity: {one: ["quantity('(0|1|-1|1.5|1500m|1Ki|1e3|1k|0.1Gi|1n|x)')", "~quantity.(add|sub)(~quantity)", "~quantity.(add|sub)(~int)"]}
  duration: {one: ["duration('(0|1h|90m|1.5s|-1ms|1h1us)')", "(~time - ~time)", "(~duration (+|-) ~duration)"]}
  time: {one: ["timestamp('(2020-02-29T23:00:00Z|2021-01-01T00:00:00.12Z|0001-01-01T00:00:00Z)')", "(~time (+|-) ~duration)", "timestamp(size(object.data.e) + ~int)"]}
  url: "url('(https://a:1/b c|https://[::1]:2/|/a?b=c|a|http://A.b/%7e%2f)')"
  ip: "ip('(1.2.3.4|127.0.0.1|0.0.0.0|169.254.0.1|224.0.0.1|255.255.255.255|::1|::|2001:DB8::1|fe80::1|::ffff:1.2.3.4)')"
  cidr: "cidr('(1.2.3.0/24|1.2.3.4/24|0.0.0.0/0|2001:db8::/32|1.2.3.4/33)')"
  version: "semver('(1.2.3|1.2.3-a|1.2.3-1|1.10.0|1.2.3+b|v1.2)'(|, true))"
given:
- namespaces/$n: {}
- validatingadmissionpolicies/$n:
    spec:
      matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [configmaps], resourceNames: [$n]}]}
      variables: [{name: a, expression: "string(~int)"}, {name: b, expression: "string(~bool)"}, {name: c, expression: "string(~text)"}, {name: d, expression: "string(~text)"}, {name: e, expression: "string(~any)"}]
      validations:
      - {expression: "variables.a == '?'", messageExpression: "'a=' + variables.a + '.'"}
      - {expression: "variables.b == '?'", messageExpression: "'b=' + variables.b + '.'"}
      - {expression: "variables.c == '?'", messageExpression: "'c=' + variables.c + '.'"}
      - {expression: "variables.d == '?'", messageExpression: "'d=' + variables.d + '.'"}
      - {expression: "variables.e == '?'", messageExpression: "'e=' + variables.e + '.'"}
- validatingadmissionpolicybindings/$n: {spec: {policyName: $n, validationActions: [Warn]}}
asked:
- {do: "POST configmaps?dryRun=All", body: {metadata: {name: $n}, data: {a: x, e: ""}}}
