"""torrent.py PORT CATEGORY FOLDER FILE... creates the missing files and has the local qBittorrent seed them, without trackers."""

import hashlib
import http.client
import os
import pathlib
import sys
import time

PIECE, SIZE = 16384, 100_000


def bencode(value):
    if isinstance(value, int):
        return b"i%de" % value
    if isinstance(value, list):
        return b"l%se" % b"".join(map(bencode, value))
    if isinstance(value, dict):
        return b"d%se" % b"".join(bencode(k) + bencode(v) for k, v in sorted(value.items()))
    raw = os.fsencode(value)
    return b"%d:%s" % (len(raw), raw)


def call(method, path, body=None):
    connection = http.client.HTTPConnection("127.0.0.1", port)
    connection.request(method, "/api/v2/torrents/" + path, body, {"Content-Type": "multipart/form-data; boundary=boundary"})
    return connection.getresponse().read()


port, category, folder, names = int(sys.argv[1]), sys.argv[2], pathlib.Path(sys.argv[3]), sys.argv[4:]
folder.mkdir(exist_ok=True)
data = b""
for name in names:
    path = folder / name
    if not path.exists():
        path.write_bytes(os.urandom(SIZE))
    data += path.read_bytes()
info = {
    "name": folder.name,
    "source": category,  # gives a cross-seed its own infohash
    "files": [{"length": SIZE, "path": [name]} for name in names],
    "piece length": PIECE,
    "pieces": b"".join(hashlib.sha1(data[i : i + PIECE]).digest() for i in range(0, len(data), PIECE)),
}
part = b"--boundary\r\nContent-Disposition: form-data; name=%s\r\n\r\n%s\r\n"
form = part % (b'"category"', category.encode()) + part % (b'"torrents"; filename="a.torrent"', bencode({"info": info}))
call("POST", "add", form + b"--boundary--\r\n")
while b"stalledUP" not in call("GET", "info?category=" + category):
    time.sleep(0.1)
