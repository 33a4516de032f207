package commands

import (
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/commands/cli"
)

// With the larger arguments the client is still writing when the refusal comes.
func TestOversizedArgumentIsToldTheLimit(t *testing.T) {
	t.Parallel()
	r := &run{dir: appliancetest.ShortDir(t)}
	r.url = serveForTest(t, r.dir)
	for _, size := range []int{45 << 10, 250 << 10, 2 << 20} {
		opts, _, talk := r.options("", false)
		code := execute(t.Context(), opts, []string{"projects", "create", "shop", "--name", strings.Repeat("x", size)})
		if code != cli.ExitUsage || !strings.Contains(talk.String(), "45056 bytes") || !strings.Contains(talk.String(), "server.max_payload_size") {
			t.Errorf("%d bytes: exit code %d: %.300s", size, code, talk)
		}
	}
}
