package folder

import (
	"testing"
	"time"
)

func TestJudge(t *testing.T) {
	const small, large = 100, SmallFile
	second := time.Unix(1_700_000_000, 0)
	fine, later := second.Add(123_456*time.Microsecond), second.Add(time.Hour)
	yes := func() bool { return true }
	good := func(path string, size int64, mtime time.Time) Version { return Version{path, size, mtime, "good"} }
	other := func(path string, size int64, mtime time.Time) Version { return Version{path, size, mtime, "other"} }
	a := good("a", small, fine)
	for _, c := range []struct {
		what     string
		was, now Version
		clues    Clues
		want     Verdict
	}{
		{"as it was", a, a, Clues{}, Unchanged},
		{"not read", a, Version{"a", small, fine, ""}, Clues{}, Unchanged},
		{"not read, with a new mtime", a, Version{"a", small, later, ""}, Clues{}, Edited},
		{"touch", a, good("a", small, later), Clues{}, Touched},
		{"an edit", a, other("a", small, later), Clues{}, Edited},
		{"another size", a, other("a", small+1, fine), Clues{}, Edited},
		{"bit rot", a, other("a", small, fine), Clues{}, Corrupt},
		{"bit rot in a piece", a, Version{"a", small, fine, ""}, Clues{Differs: true}, Corrupt},
		{"a write into a torrent", a, other("a", small, later), Clues{Immutable: true}, Corrupt},
		{"a torrent's file is cut short", a, other("a", 1, later), Clues{Immutable: true}, Edited},
		{"accepted", a, other("a", small, fine), Clues{Accepted: true}, Edited},
		{"mapped", a, other("a", small, fine), Clues{InUse: yes}, Busy},
		{"names swapped", a, other("a", small, fine), Clues{KnownBytes: yes, InUse: yes}, Renamed},
		{"an edit within the second", good("a", small, second), other("a", small, fine), Clues{}, Edited},
		{"bit rot, with a copy on FAT", good("a", small, second), other("a", small, fine.Add(time.Second)), Clues{Copy: true}, Corrupt},
		{"no mtimes", good("a", small, time.Time{}), other("a", small, time.Time{}), Clues{Copy: true}, Edited},

		// A scrub, after a move.
		{"moved", a, good("b", small, later), Clues{Moved: true}, Renamed},
		{"a lookalike", a, other("x/a", small, fine), Clues{Moved: true}, Unrelated},
		{"its inode", a, other("b", small, fine), Clues{Moved: true, SameInode: true}, Corrupt},
		{"a reused inode", good("a", small, second), other("b", small, second), Clues{Moved: true, SameInode: true}, Unrelated},
		{"with neighbours", good("a", small, second), other("x/a", small, second), Clues{Moved: true, WithNeighbours: true}, Corrupt},
	} {
		if got := Judge(c.was, c.now, c.clues); got != c.want {
			t.Errorf("%s: verdict %d, want %d", c.what, got, c.want)
		}
	}

	// A comparison with the copy, after a move.
	for _, c := range []struct {
		what     string
		was, now Version
		clues    Clues
		corrupt  bool
	}{
		{"small, renamed", a, other("b", small, fine), Clues{New: true}, true},
		{"small, moved", a, other("x/a", small, fine), Clues{New: true}, true},
		{"renamed and edited", a, other("b", small, fine.Add(time.Millisecond)), Clues{New: true, Unique: yes}, false},
		{"a duplicate from the same instant", a, other("b", small, fine), Clues{New: true, KnownBytes: yes}, false},
		{"large, moved", good("a", large, second), other("x/a", large, second), Clues{}, true},
		{"large, moved, with a copy on exFAT", good("a", large, second.Add(120*time.Millisecond)), other("x/a", large, fine), Clues{}, true},
		{"small, renamed, in whole seconds", good("a", small, second), other("b", small, second), Clues{New: true, Unique: yes}, true},
		{"two versions of a package", good("1/a", small, second), other("2/a", small, second), Clues{New: true, WithNeighbours: true}, false},
		{"two shots of a burst", good("a", large, second), other("b", large, second), Clues{New: true}, false},
		{"two shots at the top of a root", good("", large, second), other("", large, second), Clues{New: true}, false},
		{"another folder: written at the same instant", a, other("x/a", small, fine), Clues{}, false},
		{"another folder: with neighbours", a, other("x/a", small, fine), Clues{WithNeighbours: true}, true},
		{"another folder: alone and renamed", a, other("x/b", small, fine), Clues{Unique: yes}, true},
		{"another folder: in whole seconds", good("a", small, second), other("x/a", small, second), Clues{Unique: yes}, true},
		{"another folder: a second camera", good("a", large, second), other("x/b", large, second), Clues{Unique: yes}, false},
	} {
		var d Departed
		d.Add(c.was)
		if _, got := d.Corrupted(c.now, func(Version) Clues { return c.clues }); got != c.corrupt {
			t.Errorf("%s: corrupt is %v", c.what, got)
		}
	}
}

func TestStamps(t *testing.T) {
	for mtime, shared := range map[time.Time]bool{time.Unix(1_700_000_000, 0): true, time.Unix(1_700_000_000, 123_456_000): false} {
		if got := (Version{Size: 1, Mtime: mtime}).Stamp() == (Version{Size: 2, Mtime: mtime}).Stamp(); got != shared {
			t.Errorf("%v: files of two sizes share a stamp: %v", mtime, got)
		}
	}
}
