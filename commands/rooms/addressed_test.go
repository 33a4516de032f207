package rooms

import (
	"testing"

	"signalbox/transport/api/shape"
)

func TestHeard(t *testing.T) {
	t.Parallel()
	for want, s := range map[string]shape.AddressedAgent{
		"no_session": {Status: "no_session"}, "listening on 1 connection": {Status: "no_session", Covering: 1},
		"listening on 3 connections": {Status: "no_session", Covering: 3}, "live": {Status: "live", Covering: 1}, "disconnected": {Status: "disconnected"},
	} {
		if got := heardText(s); got != want {
			t.Errorf("%+v: %q, want %q", s, got, want)
		}
	}
}
