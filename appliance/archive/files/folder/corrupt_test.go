package folder

import "testing"

func TestARenamedFileWithOtherBytes(t *testing.T) {
	const second, fine, small, large = 1_700_000_000e6, 1_700_000_000_123_456, 100, SmallFile
	for _, c := range []struct {
		what           string
		from, to       string
		size           uint64
		copied, source int64
		corrupt        bool
	}{
		{"small, renamed", "a", "b", small, fine, fine, true},
		{"small, moved", "a", "old/a", small, fine, fine, true},
		{"large, moved", "a", "old/a", large, second, second, true},
		{"large, moved, with a copy on exFAT", "a", "old/a", large, second + 120_000, fine, true},
		{"renamed and edited", "a", "b", small, fine, fine + 1, false},
		{"moved and edited", "a", "old/a", large, fine, fine + 1, false},
		{"small files of one package", "x/a", "y/a", small, second, second, false},
		{"two shots of a burst", "a", "b", large, second, second, false},
		{"two shots at the top of a root", "", "", large, second, second, false},
	} {
		var d Departed
		d.Add(Version{c.from, c.size, c.copied, [32]byte{1}})
		if _, got := d.Corrupted(Version{c.to, c.size, c.source, [32]byte{2}}); got != c.corrupt {
			t.Errorf("%s: corrupt is %v", c.what, got)
		}
	}
}
