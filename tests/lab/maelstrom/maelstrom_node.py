"""A lin-kv node that forwards requests to the node in its argument, or else serves them."""

import json
import os
import sys

data = {}


def serve(body):
    key = body["key"]
    if body["type"] != "write" and key not in data:
        return {"type": "error", "code": 20}
    if body["type"] == "cas" and data[key] != body["from"]:
        return {"type": "error", "code": 22}
    if body["type"] != "read":
        data[key] = body.get("value", body.get("to"))
    return {"type": body["type"] + "_ok", "value": data[key]}


if __name__ == "__main__":
    print(os.getpid(), file=sys.stderr, flush=True)
    for line in sys.stdin:
        message = json.loads(line)
        body = message["body"]
        if body["type"] != "init" and sys.argv[1:] and message["dest"] != sys.argv[1]:
            reply = message | {"dest": sys.argv[1]}
        else:
            result = {"type": "init_ok"} if body["type"] == "init" else serve(body)
            result["in_reply_to"] = body["msg_id"]
            reply = {"src": message["dest"], "dest": message["src"], "body": result}
        print(json.dumps(reply), flush=True)
