"""The S3 requests that pgBackRest makes, served from memory on loopback. Each response is delayed."""
import bisect
import re
import ssl
import subprocess
import sys
import threading
import time
from email.utils import formatdate
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl, unquote, urlsplit

PAGE_SIZE = 1000


class Bucket(ThreadingHTTPServer):
    request_queue_size = 64

    def __init__(self, directory: Path) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.latency, self.requests = 0.0, 0
        self.lock = threading.Lock()
        self.keys: list[str] = []
        self.objects: dict[str, tuple[bytes, float]] = {}
        self.parts: dict[str, dict[int, bytes]] = {}
        certificate, key = directory / "s3.crt", directory / "s3.key"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=localhost",
                        "-out", certificate, "-keyout", key], check=True, capture_output=True)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate, key)
        self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.options = (f"repo1-s3-endpoint=localhost\nrepo1-storage-port={self.server_port}\n"
                        f"repo1-storage-ca-file={certificate}\nrepo1-s3-uri-style=path\nrepo1-s3-region=us-east-1\n"
                        "repo1-s3-key=unchecked-key\nrepo1-s3-key-secret=unchecked-secret\n")
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def put(self, key: str, content: bytes, written: float | None = None) -> None:
        with self.lock:
            if key not in self.objects:
                bisect.insort(self.keys, key)
            self.objects[key] = content, written or time.time()

    def delete(self, key: str) -> None:
        with self.lock:
            if self.objects.pop(key, None):
                del self.keys[bisect.bisect_left(self.keys, key)]

    def listing(self, prefix: str, delimiter: str, token: str) -> str:
        """One page. Its continuation token is the first key of the next page."""
        entries: list[str] = []
        rest = "<IsTruncated>false</IsTruncated>"
        with self.lock:
            index = bisect.bisect_left(self.keys, token or prefix)
            while index < len(self.keys) and (key := self.keys[index]).startswith(prefix):
                if len(entries) == PAGE_SIZE:
                    rest = f"<IsTruncated>true</IsTruncated><NextContinuationToken>{key}</NextContinuationToken>"
                    break
                if delimiter and (end := key.find(delimiter, len(prefix))) >= 0:
                    entries.append(f"<CommonPrefixes><Prefix>{key[:end + 1]}</Prefix></CommonPrefixes>")
                    index = bisect.bisect_left(self.keys, key[:end + 1] + chr(sys.maxunicode))
                    continue
                content, written = self.objects[key]
                modified = time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.gmtime(written))
                entries.append(f"<Contents><Key>{key}</Key><LastModified>{modified}</LastModified>"
                               f"<Size>{len(content)}</Size></Contents>")
                index += 1
        return f"<ListBucketResult>{rest}{''.join(entries)}</ListBucketResult>"


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Bucket

    def respond(self) -> None:
        url = urlsplit(self.path)
        key = unquote(url.path)[1:].partition("/")[2]
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with self.server.lock:
            self.server.requests += 1
        time.sleep(self.server.latency)
        content = self.execute(key, dict(parse_qsl(url.query, keep_blank_values=True)), body)
        self.send_response(404 if content is None else 200)
        self.send_header("Content-Length", str(len(content or b"")))
        self.send_header("Last-Modified", formatdate(usegmt=True))
        self.send_header("ETag", "unchecked")
        self.end_headers()
        if content and self.command != "HEAD":
            self.wfile.write(content)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = respond

    def execute(self, key: str, query: dict[str, str], body: bytes) -> bytes | None:
        objects, parts = self.server.objects, self.server.parts
        if "list-type" in query:
            names = ("prefix", "delimiter", "continuation-token")
            return self.server.listing(*(query.get(name, "") for name in names)).encode()
        if self.command in ("GET", "HEAD"):
            return objects[key][0] if key in objects else None
        if "uploads" in query:
            parts[key] = {}
            return b"<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>"
        if "partNumber" in query:
            parts[key][int(query["partNumber"])] = body
        elif "uploadId" in query:
            self.server.put(key, b"".join(part for _, part in sorted(parts.pop(key).items())))
            return b"<CompleteMultipartUploadResult><ETag>unchecked</ETag></CompleteMultipartUploadResult>"
        elif self.command == "PUT":
            self.server.put(key, body)
        else:
            for deleted in re.findall("<Key>(.*?)</Key>", body.decode()) or [key]:
                self.server.delete(deleted)
        return b""

    def log_message(self, *_: object) -> None:
        pass
