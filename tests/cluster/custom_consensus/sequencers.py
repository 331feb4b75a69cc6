"""Small protocols around a fixed sequencer, each with one habit that a store must cope with."""

from kube_actors.lab import Node, Status


class Sequencer(Node):
    """The last node orders the requests; the others reject them, and nobody names a leader."""

    def on_start(self, out, records):
        self.log, self.values = [], {}
        for request in records:
            self.execute(request)

    def execute(self, request):
        self.log.append(request)
        return request.apply(self.values)

    def on_request(self, out, request):
        if self.id == self.nodes[-1]:
            for node in self.nodes:
                out.send(node, request)
        else:
            out.reject(request.id)

    def on_message(self, out, source, request):
        out.write(request)
        result = self.execute(request)
        if self.id == self.nodes[0]:  # Not the node that was asked.
            out.reply(request.id, result)


class Silent(Sequencer):
    def on_request(self, out, request):
        if self.id == self.nodes[-1]:
            super().on_request(out, request)


class OwnStateMachine(Sequencer):
    """Shows its order only in its status."""

    def execute(self, request):
        self.log.append((1, "request", request))

    def status(self):
        return Status("replica", 1, self.log, len(self.log))


class Snapshots(Sequencer):
    """Every other write reaches node 2 only as a snapshot."""

    def on_message(self, out, source, message):
        if isinstance(message, dict):
            self.values = message
        elif self.id != 2 or source == 1:
            super().on_message(out, source, message)
            if self.id == 1 and message.function == "write":
                out.send(2, dict(self.values) if len(self.values) % 2 else message)


class Unordered(Sequencer):
    def on_request(self, out, request):
        self.execute(request)
        for node in set(self.nodes) - {self.id}:
            out.send(node, request)


class Arithmetic(Sequencer):
    def execute(self, request):
        return request.value + 1


class SendsObjects(Sequencer):
    def on_request(self, out, request):
        out.send(1, object())


class Echoes(Sequencer):
    def on_start(self, out, records):
        super().on_start(out, records)
        out.set_timer("later", 3 if self.id == 1 else None)

    def on_timer(self, out, name):
        out.send(self.nodes[-1], "echo")

    def on_message(self, out, source, message):
        if message == "echo":
            out.send(source, message)
        else:
            super().on_message(out, source, message)


class Raises(Echoes):
    def on_timer(self, out, name):
        raise KeyError("ballot")
