package roommcp_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
)

func TestALongBatchIsRefused(t *testing.T) {
	r := newRig(t)
	r.version = "2025-03-26" // the last one that has batches
	h := r.host("fox", false)
	for _, c := range []struct{ calls, results int }{{20, 20}, {21, 0}, {5000, 0}} {
		var calls []string
		for i := range c.calls {
			calls = append(calls, fmt.Sprintf(`{"jsonrpc":"2.0","id":"call-%d","method":"tools/list"}`, i))
		}
		req, err := http.NewRequestWithContext(r.ctx, "POST", r.http.URL+"/mcp", strings.NewReader(" ["+strings.Join(calls, ",")+"]"))
		r.ok("request", err)
		req.Header = http.Header{"Content-Type": {"application/json"}, "Accept": {"application/json, text/event-stream"},
			"Mcp-Session-Id": {h.ID()}, "Authorization": {"Bearer " + r.keys["fox"]}}
		res, err := http.DefaultClient.Do(req)
		r.ok("post", err)
		body, err := io.ReadAll(res.Body)
		r.ok("read", err)
		r.ok("close", res.Body.Close())
		refused := res.StatusCode/100 == 4 && strings.Contains(string(body), "at most 20 messages")
		if results := strings.Count(string(body), `"call-`); results != c.results || refused != (c.results == 0) {
			t.Errorf("%d calls: status %d, %d results: %.200s", c.calls, res.StatusCode, results, body)
		}
	}
}
