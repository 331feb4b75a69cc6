"""Calls the gateway with requests and with websockets."""

import logging
import random
import time

import requests
from websockets import WebSocketException
from websockets.sync.client import connect

logging.basicConfig(level=logging.INFO, format="%(created).6f %(message)s")
while True:
    time.sleep(random.uniform(2, 6))
    try:
        first = requests.get("http://gateway:8000", timeout=2).json()
        with connect("ws://gateway:8000") as websocket:
            logging.info("%s, %s", first, websocket.recv())
    except (OSError, WebSocketException) as error:
        logging.info("failed: %s", error)
