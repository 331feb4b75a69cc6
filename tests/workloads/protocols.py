"""Small protocols for the workloads, right and flawed, and a workload of a user."""

from kube_actors.lab import Node, Request, Workload


class Gossip(Node):
    """A set, broadcast or counter whose nodes exchange all their durable updates."""

    workload = "g-set"
    period_s = 0.2

    def on_start(self, out, records):
        self.updates = {request.id: request for request in records}
        out.set_timer("gossip", self.period_s)

    def on_request(self, out, request):
        if request.function != "read":
            out.write(request, request)
            return
        state = {}
        for update in self.updates.values():
            update.apply(state)
        out.reply(request.id, request.apply(state))

    def on_durable(self, out, token):
        self.updates[token.id] = token
        out.reply(token.id)

    def on_timer(self, out, name):
        out.set_timer(name, self.period_s)
        for node in self.nodes:
            out.send(node, tuple(self.updates.items()))

    def on_message(self, out, source, message):
        self.updates.update(message)


class SendsOnce(Gossip):
    def on_timer(self, out, name):
        pass

    def on_durable(self, out, token):
        super().on_durable(out, token)
        for node in self.nodes:
            out.send(node, ((token.id, token),))


class Unreplicated(Node):
    def on_start(self, out, records):
        self.state = {}

    def on_request(self, out, request):
        out.reply(request.id, request.apply(self.state))


class Database(Node):
    """Node 1 runs each transaction on a snapshot, and validates some keys before it commits."""

    workload = "list-append"
    validates = ("r", "append")

    def on_start(self, out, records):
        self.state = {}
        self.changed_s = {}

    def on_request(self, out, request):
        out.write(None, (request, dict(self.state), out.now_s))

    def on_durable(self, out, token):
        request, snapshot, began_s = token
        keys = [key for function, key, _ in request.value if function in self.validates]
        if any(self.changed_s.get(key, -1) >= began_s for key in keys):
            out.reject(request.id)
            return
        request.apply(self.state)
        self.changed_s |= {key: out.now_s for kind, key, _ in request.value if kind == "append"}
        out.reply(request.id, request.apply(snapshot))


class SnapshotIsolation(Database):
    validates = ("append",)


class NoIsolation(Node):
    """Runs one step of a transaction at a time, on lists that all transactions share."""

    def on_start(self, out, records):
        self.state = {}

    def on_request(self, out, request):
        self.on_durable(out, (request, ()))

    def on_durable(self, out, token):
        request, done = token
        if step := request.value[len(done) :][:1]:
            out.write(None, (request, done + Request(0, "txn", step).apply(self.state)))
        else:
            out.reply(request.id, done)


class NoRollback(Unreplicated):
    def on_request(self, out, request):
        if request.id % 5 == 0:
            request.apply(self.state)
            out.reject(request.id)
        else:
            super().on_request(out, request)


class Timestamps(Workload):
    functions = ("generate",)

    def generate(self, random, id, client):
        return Request(id, "generate")

    def check(self, history):
        completed = [call for call in history if call.outcome == "ok"]
        pairs = (
            (earlier, later)
            for later in completed
            for earlier in completed
            if earlier.returned < later.invoked
        )
        return next(
            (
                f"{later} is not after {earlier}"
                for earlier, later in pairs
                if earlier.result >= later.result
            ),
            None,
        )
