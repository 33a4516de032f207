package archive

import (
	"slices"
	"testing"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func TestAScrubByNameIgnoresTheListingFromBeforeARefresh(t *testing.T) {
	old := shape.Content{Key: "old", Copies: []shape.Copy{{DaemonID: "nas", ResourceID: "papers"}}}
	for name, c := range map[string]struct {
		absent shape.AbsentCopy
		want   []string
	}{
		"being hashed":   {shape.AbsentCopy{DaemonID: "nas", ResourceID: "papers", State: "hashing"}, []string{"new"}},
		"gone":           {shape.AbsentCopy{DaemonID: "nas", ResourceID: "papers", State: "gone"}, []string{"old", "new"}},
		"another folder": {shape.AbsentCopy{DaemonID: "nas", ResourceID: "other", State: "hashing"}, []string{"old", "new"}},
	} {
		refreshed := shape.Content{Key: "new", Copies: []shape.Copy{{DaemonID: "box", ResourceID: "papers"}}, Absent: []shape.AbsentCopy{c.absent}}
		var got []string
		for _, r := range withoutReplaced([]cli.Record[shape.Content]{{V: old}, {V: refreshed}}) {
			got = append(got, r.V.Key)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
