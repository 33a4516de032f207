# shellcheck shell=bash
serve
signalbox rooms create plaza

# The webhook's receiver refuses one message permanently, so that there is a dead one to retry.
python3 -u -c '
from http.server import BaseHTTPRequestHandler
from socketserver import TCPServer

class Receiver(BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(410 if b"unwanted" in body else 204)
        self.end_headers()

server = TCPServer(("127.0.0.1", 7790), Receiver)
print("listening")
server.serve_forever()
' >"$TMPDIR/receiver.log" 2>&1 &
await_output listening cat "$TMPDIR/receiver.log"

before() {
  if [[ $1 == *'--state dead'* ]]; then
    signalbox notifications send ops unwanted
    await_output unwanted signalbox notifications list --state dead
  fi
}

NOTIFICATION() { signalbox notifications list --state dead | awk 'NR == 2 { print $1 }'; }
