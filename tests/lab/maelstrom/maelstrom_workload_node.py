"""A single node for Maelstrom's other workloads. It logs the sender of each request."""

import json
import sys
from collections import defaultdict

values, lists, offsets, waiting = [], defaultdict(list), {}, {}


def serve(body):
    match body:
        case {"type": "add", "element": value} | {"delta": value} | {"message": value}:
            values.append(value)
        case {"type": "read"} if sys.argv[1] == "broadcast":
            return {"messages": values}
        case {"type": "read"}:
            return {"value": sum(values) if "counter" in sys.argv[1] else values}
        case {"type": "echo", "echo": text}:
            return {"echo": text}
        case {"type": "send", "key": str(key), "msg": message}:
            lists[key].append([len(lists[key]), message])
            return {"offset": len(lists[key]) - 1}
        case {"type": "poll", "offsets": starts}:
            return {"msgs": {key: lists[key][start:] for key, start in starts.items()}}
        case {"type": "commit_offsets"}:
            offsets.update(body["offsets"])
        case {"type": "list_committed_offsets", "keys": keys}:
            return {"offsets": {key: offsets[key] for key in keys if key in offsets}}
        case {"type": "txn", "txn": steps}:
            for step in steps:
                if step[0] == "r":
                    step[2] = list(lists[step[1]]) or None
                else:
                    lists[step[1]].append(step[2])
            return {"txn": steps}
    return {}


def send(target, body):
    print(json.dumps({"src": "n1", "dest": target, "body": body}), flush=True)


if __name__ == "__main__":
    for message in map(json.loads, sys.stdin):
        source, body = message["src"], message["body"]
        print(source, body["type"], file=sys.stderr, flush=True)
        if body["type"] == "generate":
            waiting[body["msg_id"]] = source
            send("lin-tso", {"type": "ts", "msg_id": body["msg_id"]})
        elif source == "lin-tso":
            send(waiting[body["in_reply_to"]], body | {"type": "generate_ok", "id": body["ts"]})
        else:
            send(
                source, serve(body) | {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
            )
