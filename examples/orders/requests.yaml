# Each order that the shop accepts must be shipped exactly once.
write:
  url: http://web/orders
  body: {id: $VALUE}
read:
  url: http://web/shipments
