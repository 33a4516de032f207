package archive

import (
	"testing"

	"signalbox/transport/api/shape"
)

func TestTorrentStatesInTheList(t *testing.T) {
	t.Parallel()
	if got := complete(&shape.Resource{BackendState: "error", Root: "media"}); got != "-" {
		t.Errorf("a resource in state error is complete: %s", got)
	}
	for want, r := range map[string]shape.Resource{
		"-, not read yet":           {Root: "media"},
		"-, no content":             {ContentRevision: "a"},
		"0.0 %, stopped incomplete": {Root: "media", ContentRevision: "a"},
	} {
		r.BackendState, r.SelectedBytes = "stopped_incomplete", 1024
		if got := complete(&r) + ", " + resourceState(&r); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
