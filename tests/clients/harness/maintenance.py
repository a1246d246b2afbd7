import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class MaintenancePage(ThreadingHTTPServer):
    """Answers every request with one status and one page, as a proxy does during maintenance."""

    def __init__(self, content_type: str, page: bytes, status: int = 200) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.content_type, self.page, self.status = content_type, page, status
        self.endpoint = f"http://127.0.0.1:{self.server_port}"
        self.user_agents: list[str] = []
        self.paths: list[str] = []
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def close(self) -> None:
        self.shutdown()
        self.server_close()


class _Handler(BaseHTTPRequestHandler):
    server: MaintenancePage

    def answer(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.user_agents.append(self.headers.get("User-Agent", ""))
        self.server.paths.append(self.path)
        self.send_response_only(self.server.status)
        self.send_header("Content-Type", self.server.content_type)
        self.send_header("Content-Length", str(len(self.server.page)))
        # nginx tags a static file with its time and its size, in hexadecimal.
        self.send_header("ETag", '"69501234-15"')
        self.end_headers()
        self.wfile.write(self.server.page)

    do_GET = do_PUT = do_POST = do_PATCH = do_DELETE = answer
