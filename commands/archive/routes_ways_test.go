package archive

import (
	"testing"

	"signalbox/transport/api/shape"
)

func TestWhyNotNamesTheDaemons(t *testing.T) {
	r := shape.Route{Source: shape.RouteSide{Daemon: "nas"}, Target: shape.RouteSide{Daemon: "attic"}}
	for reason, want := range map[string]string{
		"":                                   "",
		"this daemon does not have this way": "attic does not have this way",
		"the target listens at no address":   "attic listens at no address",
		"the source's probe file is not in the shared outbox": "nas's probe file is not in the shared outbox",
		`the outbox "the source" does not respond`:            `attic: the outbox "the source" does not respond`,
		"what came is no probe file of this route":            "attic: what came is no probe file of this route",
	} {
		if got := whyNot(r, reason); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
