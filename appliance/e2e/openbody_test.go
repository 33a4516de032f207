package e2e

import (
	"bufio"
	"context"
	"net/http"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
)

func keyHeader(key string) http.Header { return http.Header{"Authorization": {"Bearer " + key}} }

// liveBody is an answer that is read line by line while it comes.
type liveBody struct {
	*http.Response
	t     *testing.T
	lines *bufio.Reader
}

// openBody makes a request that must succeed.
func openBody(t *testing.T, c *http.Client, method, url string, h http.Header, body string) *liveBody {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), appliancetest.Wait)
	t.Cleanup(cancel)
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	must(t, err)
	req.Header = h.Clone()
	req.Header.Set("Content-Type", "application/json")
	resp, err := c.Do(req)
	must(t, err)
	t.Cleanup(func() { _ = resp.Body.Close() })
	b := &liveBody{resp, t, bufio.NewReader(resp.Body)}
	if resp.StatusCode/100 != 2 {
		line, _ := b.lines.ReadString('\n')
		t.Fatalf("%s %s: answered %d: %s", method, url, resp.StatusCode, line)
	}
	return b
}

// until returns the next line that holds the text.
func (b *liveBody) until(text string) string {
	b.t.Helper()
	for {
		line, err := b.lines.ReadString('\n')
		if err != nil {
			b.t.Fatalf("waiting for %q: %v", text, err)
		}
		if strings.Contains(line, text) {
			return strings.TrimSpace(line)
		}
	}
}
