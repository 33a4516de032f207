package folder

import (
	"testing"
	"time"
)

func TestJudge(t *testing.T) {
	const small = 100
	second := time.Unix(1_700_000_000, 0)
	fine, later := second.Add(123_456*time.Microsecond), second.Add(time.Hour)
	yes := func() bool { return true }
	good := func(size int64, mtime time.Time) Version { return Version{size, mtime, "good"} }
	other := func(size int64, mtime time.Time) Version { return Version{size, mtime, "other"} }
	a := good(small, fine)
	for _, c := range []struct {
		what     string
		was, now Version
		clues    Clues
		want     Verdict
	}{
		{"as it was", a, a, Clues{}, Unchanged},
		{"not read", a, Version{small, fine, ""}, Clues{}, Unchanged},
		{"not read, with a new mtime", a, Version{small, later, ""}, Clues{}, Edited},
		{"touch", a, good(small, later), Clues{}, Touched},
		{"an edit", a, other(small, later), Clues{}, Edited},
		{"another size", a, other(small+1, fine), Clues{}, Edited},
		{"bit rot", a, other(small, fine), Clues{}, Corrupt},
		{"bit rot in a piece", a, Version{small, fine, ""}, Clues{Differs: true}, Corrupt},
		{"a write into a torrent", a, other(small, later), Clues{Immutable: true}, Corrupt},
		{"a torrent's file is cut short", a, other(1, later), Clues{Immutable: true}, Edited},
		{"mapped", a, other(small, fine), Clues{InUse: yes}, Busy},
		{"an edit within the second", good(small, second), other(small, fine), Clues{}, Edited},
	} {
		if got := Judge(c.was, c.now, c.clues); got != c.want {
			t.Errorf("%s: verdict %d, want %d", c.what, got, c.want)
		}
	}

}
