"""The workload: places orders, and checks that the shop keeps those that it has confirmed."""

import random
import time
import uuid

import requests
from antithesis.assertions import always

confirmed = {}
while True:
    time.sleep(random.uniform(1, 5))
    order_id, cents = str(uuid.uuid4()), str(random.randint(100, 9999))
    try:
        if requests.put(f"http://orders/orders/{order_id}", params={"cents": cents}, timeout=8).ok:
            confirmed[order_id] = cents
        stored = requests.get("http://orders/orders", timeout=8).json()
    except requests.RequestException as error:
        print("the shop is down:", type(error).__name__)
        continue
    lost = [order for order in confirmed if stored.get(order) != confirmed[order]]
    always(not lost, "a confirmed order is kept", {"lost": lost[:1]})
