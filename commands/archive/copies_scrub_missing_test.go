package archive

import (
	"encoding/json"
	"strings"
	"testing"

	"signalbox/transport/api/shape"
)

func TestAScrubOfACopyWithoutFilesFails(t *testing.T) {
	var content shape.Content
	if err := json.Unmarshal([]byte(`{"copies": [{"daemon": "qb", "online": true, "scrub": {"ended_at": "2026-06-01T00:00:00Z"}}],
		"absent": [{"daemon": "qb", "state": "gone"}]}`), &content); err != nil {
		t.Fatal(err)
	}
	waits, verdict := scrubsOutcome([]shape.Copy{{Daemon: "qb"}}, &content)
	if waits || verdict == nil || !strings.Contains(verdict.Error(), "the copy at qb is incomplete") {
		t.Errorf("waits %v, verdict %v", waits, verdict)
	}
}
