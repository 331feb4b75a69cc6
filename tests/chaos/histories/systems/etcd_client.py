"""Registers in etcd, through its JSON gateway. Each client stays with one member."""

import json
import os
from base64 import b64decode, b64encode
from http.client import HTTPConnection

IS_SERIALIZABLE = os.environ.get("ETCD_READS") == "serializable"


def connect(address):
    global connection
    connection = HTTPConnection(address, 2379, timeout=3)


def post(path, body):
    connection.request("POST", f"/v3/kv/{path}", json.dumps(body))
    response = connection.getresponse()
    reply = json.load(response)
    if response.status != 200:
        raise OSError(reply)
    return reply


def encoded(**fields):
    return {name: b64encode(str(value).encode()).decode() for name, value in fields.items()}


def get(key):
    found = post("range", encoded(key=key) | {"serializable": IS_SERIALIZABLE}).get("kvs")
    return b64decode(found[0]["value"]) if found else None


def put(key, value):
    post("put", encoded(key=key, value=value))


def cas(key, old, new):
    compare = encoded(key=key, value=old) | {"target": "VALUE"}
    success = {"requestPut": encoded(key=key, value=new)}
    return post("txn", {"compare": [compare], "success": [success]}).get("succeeded", False)
