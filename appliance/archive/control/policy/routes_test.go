package policy

import (
	"strings"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/archive/control/batch"
)

func TestTargets(t *testing.T) {
	t.Parallel()
	names := []string{"box", "nas", "attic"}
	id := func(no int) uuid.UUID { return uuid.UUID{byte(no)} }
	nas, attic := []Place{{Daemon: id(2)}}, []Place{{Daemon: id(3)}}
	for name, c := range map[string]struct {
		daemons int
		routed  int64
		rule    Rule
		want    string
	}{
		"the only other daemon":     {2, 0, Rule{Copies: 2}, "nas"},
		"no other daemon":           {1, 0, Rule{Copies: 2}, ""},
		"the source is enough":      {2, 0, Rule{Copies: 1}, ""},
		"the source is evicted":     {2, 0, Rule{Copies: 1, GiveUp: &GiveUp{}}, "nas"},
		"a choice is the user's":    {3, 0, Rule{Copies: 2}, "undecided"},
		"a route has made it":       {3, 3, Rule{Copies: 2}, "attic"},
		"all are needed":            {3, 3, Rule{Copies: 3}, "nas attic"},
		"on is enough":              {3, 0, Rule{Copies: 2, On: attic}, "attic"},
		"on is not enough":          {3, 0, Rule{Copies: 3, On: attic}, "attic nas"},
		"to excludes the others":    {3, 3, Rule{Copies: 3, To: nas}, "nas"},
		"a named one was forgotten": {2, 0, Rule{Copies: 2, On: attic}, ""},
	} {
		w := &world{machines: map[int64]*batch.Machine{}, routes: map[way]bool{{1, c.routed}: false}}
		for i, name := range names[:c.daemons] {
			w.machines[int64(i+1)] = &batch.Machine{No: int64(i + 1), ID: id(i + 1), Name: name}
		}
		c.rule.Source = id(1)
		var got []string
		targets := w.targets(&Policy{Rule: c.rule})
		for _, m := range targets.Daemons {
			got = append(got, m.Name)
		}
		if targets.Undecided {
			got = append(got, "undecided")
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
