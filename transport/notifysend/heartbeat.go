package notifysend

import (
	"context"
	"errors"
	"net/http"
	"strings"
)

// Heartbeat requests the URL of a push monitor. Its error holds nothing of the URL or the response's body.
func (s *Sender) Heartbeat(ctx context.Context, url string) error {
	c := &client{Sender: s, who: "the monitor"}
	a := c.do(ctx, request{method: http.MethodGet, url: url})
	if strings.HasPrefix(a.body, "OK (not found)") { // Healthchecks sends this with 200
		return errors.New("the monitor has no check with this URL")
	}
	return a.confirmed(true)
}
