"""A web server with an access log. With --background, requests do not wait for the disk."""

import os
import sys
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

writer = ThreadPoolExecutor(1)


def append(line):
    with open("/log/access.log", "a", encoding="utf-8") as log:
        print(line, file=log, flush=True)
        os.fsync(log)


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(204)
        self.end_headers()

    def log_message(self, template, *values):
        written = writer.submit(append, template % values)
        if "--background" not in sys.argv:
            written.result()


ThreadingHTTPServer(("", 8080), Handler).serve_forever()
