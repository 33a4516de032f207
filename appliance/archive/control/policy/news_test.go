package policy

import (
	"testing"
	"time"
)

func TestTroublesAreLimitedByKind(t *testing.T) {
	s := newScene()
	ago := func(d time.Duration) time.Time { return s.now.Add(-d) }
	type kinds = map[TroubleKind]Trouble
	for _, c := range []struct {
		name, content string
		before        kinds
		want          bool
	}{
		{"another kind lasts", "new", kinds{otherTrouble: {Count: 1, NotifiedAt: s.now}}, true},
		{"and has the same content", "reported", kinds{otherTrouble: {Count: 1, NotifiedAt: s.now}}, true},
		{"more of the kind", "new", kinds{noSpace: {Count: 1, Since: ago(day), NotifiedAt: ago(2 * time.Hour)}}, false},
		{"a day later", "new", kinds{noSpace: {Count: 1, Since: ago(day), NotifiedAt: ago(day)}}, true},
		{"back within the hour", "new", kinds{noSpace: {NotifiedAt: ago(time.Minute)}}, false},
		{"back later", "new", kinds{noSpace: {NotifiedAt: ago(time.Hour)}}, true},
		{"back after waiting", "reported", kinds{noSpace: {NotifiedAt: ago(time.Hour)}}, false},
		{"after an upgrade", "reported", nil, false},
	} {
		p := &Policy{No: 1, Unmet: 1, UnmetSince: ago(2 * day), ToldAt: ago(day), troubles: c.before}
		s.reported = map[int64]map[string]bool{1: {"reported": true}}
		_, due := s.planner(p).troubles([]Decision{{Name: c.content, kind: noSpace}})
		if (len(due) > 0) != c.want {
			t.Errorf("%s: due %v", c.name, due)
		}
	}
}
