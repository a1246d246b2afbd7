import ssl
import threading
from collections import Counter
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from drivers import NODES, http


class LossyProxy(ThreadingHTTPServer):
    """Forwards requests to a node, and drops the responses to the first `losses` attempts of each write."""

    def __init__(self, losses: float) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(".kvstore/certs/node-1.crt", ".kvstore/certs/node-1.key")
        self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.url = f"https://127.0.0.1:{self.server_port}"
        self.losses = losses
        self.attempts = Counter[tuple[str, str]]()
        self.paths: set[str] = set()
        self.mutex = threading.Lock()
        threading.Thread(target=self.serve_forever, daemon=True).start()


class _Handler(BaseHTTPRequestHandler):
    server: LossyProxy

    def forward(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        response = http.request(self.command, NODES[1] + self.path, headers=dict(self.headers), content=body)
        write = (self.headers.get("Idempotency-Key", ""), self.headers.get("Idempotency-Sequence", ""))
        with self.server.mutex:
            self.server.paths.add(self.path)
            if write[0]:
                self.server.attempts[write] += 1
                if self.server.attempts[write] <= self.server.losses:
                    return
        self.send_response_only(response.status_code)
        for name, value in response.headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(response.content)

    do_GET = do_PUT = do_PATCH = do_POST = do_DELETE = forward
