package daemon

import (
	"context"
	"testing"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
)

type failingWay struct {
	code  string
	calls int
}

func (w *failingWay) Fetch(context.Context, *pb.Route) ([]byte, error) {
	w.calls++
	return nil, backend.Fail(w.code, "no")
}

func TestARefusedLoginIsRepeatedOnlyForANewProbe(t *testing.T) {
	t.Parallel()
	for code, want := range map[string]int{"PERMISSION_DENIED": 2, "HOST_KEY_MISMATCH": 2, "UNAVAILABLE": 4} {
		k, w := &withWays{}, &failingWay{code: code}
		for _, nonce := range []string{"a", "a", "b", "b"} {
			if _, err := k.fetchByLogin(t.Context(), RouteProbe{Route: &pb.Route{}, Nonce: nonce}, w); backend.CodeOf(err).String() != "ERROR_CODE_"+code {
				t.Errorf("%s: %v", code, err)
			}
		}
		if w.calls != want {
			t.Errorf("%s: %d logins, want %d", code, w.calls, want)
		}
	}
}
