package archive

import (
	"encoding/json"
	"strings"
	"testing"

	"signalbox/transport/api/shape"
)

func TestRestoringAnEvictionTwiceUndoesNoRefresh(t *testing.T) {
	const (
		refresh   = `{"id":"r","title":"shows","state":"completed","refresh":true,"target":{"daemon_id":"nas"}}`
		failed    = `{"id":"f","title":"shows","state":"failed","refresh":true,"target":{"daemon_id":"nas"}}`
		evicted   = `{"title":"shows","operation":"evict","state":"cancelled","source":{"daemon_id":"nas"}}`
		elsewhere = `{"title":"shows","operation":"evict","state":"cancelled","source":{"daemon_id":"box"}}`
	)
	for newestFirst, want := range map[string]string{
		evicted + "," + refresh:   "",
		refresh + "," + evicted:   "r",
		elsewhere + "," + refresh: "r",
		failed + "," + refresh:    "r",
	} {
		var jobs []shape.Job
		if err := json.Unmarshal([]byte("["+newestFirst+"]"), &jobs); err != nil {
			t.Fatal(err)
		}
		got := strings.Join(refreshesToUndo(jobs, "nas", "shows"), " ")
		if got != want {
			t.Errorf("%s: got %q, want %q", newestFirst, got, want)
		}
	}
}
