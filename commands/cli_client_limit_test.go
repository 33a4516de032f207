package commands

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
)

// With the larger arguments the client is still writing when the refusal comes.
func TestOversizedArgumentIsToldTheLimit(t *testing.T) {
	t.Parallel()
	r := &run{dir: appliancetest.ShortDir(t)}
	r.url = serveForTest(t, r.dir)
	for _, size := range []int{45 << 10, 250 << 10, 2 << 20} {
		opts, _, talk := r.options("", false)
		code := opts.execute(t.Context(), []string{"projects", "create", "shop", "--name", strings.Repeat("x", size)})
		if code != ExitUsage || !strings.Contains(talk.String(), "45056 bytes") || !strings.Contains(talk.String(), "server.max_payload_size") {
			t.Errorf("%d bytes: exit code %d: %.300s", size, code, talk)
		}
	}
}

func TestLimitOfAProxyIsNotTakenForOurs(t *testing.T) {
	err := (&client{}).refusal(&http.Response{StatusCode: http.StatusRequestEntityTooLarge}, []byte("<html>413</html>"))
	var api *apiError
	if !errors.As(err, &api) || !strings.Contains(api.hint, "client_max_body_size") {
		t.Errorf("%#v", err)
	}
}
