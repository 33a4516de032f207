package api

import (
	"net/http"
	"strings"

	"signalbox/transport/api/bind"
)

// maxBodyLimit caps routes whose limits multiply, such as 1,000 schedules with the largest arguments each: a body is held in memory.
const maxBodyLimit = 16 << 20

// bodyLimit is the size that the route's largest legal body needs, rounded up to KiB; 0 if it takes no JSON.
func (rt route) bodyLimit() int64 {
	if rt.op.body == nil || rt.multipart {
		return 0
	}
	n, err := bind.MaxSize(rt.op.body)
	if err != nil {
		panic(rt.at + ": " + err.Error())
	}
	return max(rt.minBodyLimit, min((n+1023)&^1023, maxBodyLimit))
}

// BodyLimit is the size in bytes that the route of a request must accept, or 0 if the request is for no route with a JSON body.
func (c *Client) BodyLimit(r *http.Request) int64 {
	path, ok := strings.CutPrefix(r.URL.EscapedPath(), Prefix)
	if !ok {
		return 0
	}
	if rt, ok := c.route(r.Method, path); ok {
		return rt.maxBody()
	}
	return 0
}
