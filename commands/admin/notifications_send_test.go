package admin

import (
	"strings"
	"testing"
)

func TestWhyAMessageIsPending(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		lastError string
		failures  int
		want      string
	}{{"", 0, "no response yet"}, {"", 1, "its channel is failing"}, {"refused", 1, "refused"}} {
		if got := whyPending(c.lastError, c.failures); !strings.HasPrefix(got, c.want) {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
