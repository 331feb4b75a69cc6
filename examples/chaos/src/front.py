"""A front page that shows offers if it can get them. Only with --timeout does it stop waiting."""

import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.request import urlopen

TIMEOUT_S = 0.5 if "--timeout" in sys.argv else None


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        try:
            with urlopen("http://offers/", timeout=TIMEOUT_S) as response:
                offers = response.read()
        except OSError:
            offers = b"No offers today."
        self.send_response(200)
        self.end_headers()
        self.wfile.write(offers)


ThreadingHTTPServer(("", 8080), Handler).serve_forever()
