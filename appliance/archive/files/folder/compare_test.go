package folder

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// listing reads "a=1 b=2 pipe!": files with their content, and entries that cannot be copied.
func listing(text string) *Listing {
	l := &Listing{}
	for _, entry := range strings.Fields(text) {
		if name, content, regular := strings.Cut(entry, "="); regular {
			l.Files = append(l.Files, File{Path: name, Size: uint64(len(content)), Digest: sha256.Sum256([]byte(content))})
		} else {
			l.Skipped = append(l.Skipped, Skip{Path: strings.TrimSuffix(entry, "!"), Why: "a FIFO"})
		}
	}
	Sort(l.Files)
	return l
}

func summary(d *Difference) string {
	var parts []string
	for name, g := range map[string]Group{"missing": d.Missing, "conflicts": d.Conflicts, "reused": d.Reused,
		"blocked": d.Blocked, "skipped": d.Skipped, "evicted": d.Evicted, "extra": d.Extra, "litter": d.Litter} {
		if g.Count > 0 {
			parts = append(parts, fmt.Sprint(name, g.Count))
		}
	}
	slices.Sort(parts)
	return strings.Join(parts, " ")
}

func TestCompare(t *testing.T) {
	for _, c := range []struct {
		source, copied, evicted, want string
		known, holds, adopted         bool
	}{
		{source: "a=1", copied: "a=1 x=2 @eaDir/t=3", want: "extra1 litter1", holds: true, adopted: true},
		{source: "a=1 .DS_Store=1", copied: "a=1", holds: true, adopted: true},
		{source: "a=1 pipe!", copied: "a=1", want: "skipped1", holds: true, adopted: true},
		{source: "a=1 b=2", copied: "a=1", want: "missing1", adopted: true},
		{source: "a=1 b=2", copied: "a=1 b=3", want: "conflicts1"},
		{source: "a=1", copied: "x=2", want: "extra1 missing1"},
		{source: "a=1 b=2", copied: "a=1 b=3", known: true, want: "conflicts1", adopted: true},
		{source: "a=1", copied: "a=1 b=3", known: true, want: "extra1", holds: true, adopted: true},
		{source: "a=1 d!", copied: "a=1 d/b=3", known: true, want: "skipped1", holds: true, adopted: true},
		{source: "a=1", copied: "a=1 b=3", known: true, evicted: "b=3", want: "evicted1", holds: true, adopted: true},
		{source: "b=4", copied: "b=3", known: true, evicted: "b=3", want: "reused1", adopted: true},
		{source: "a=1 b/c=2", copied: "a=1 b=3", known: true, want: "conflicts1 extra1", adopted: true},
		{source: "a=1 b=2", copied: "a=1 b.x=4 b/c=3", known: true, want: "conflicts1 extra2", adopted: true},
		{source: "a=1 b/c=2", copied: "a=1 b=3", want: "conflicts1 extra1"},
		{source: "b=4", copied: "b/c=3", known: true, evicted: "b/c=3", want: "evicted1 reused1", adopted: true},
		{source: "a=1 b=2", copied: "a=1 b!", want: "blocked1", adopted: true},
	} {
		h := &History{Adopted: c.known, Evicted: listing(c.evicted).Files}
		d := Compare(listing(c.source), listing(c.copied), Terms{Ignore: Litter()}, h)
		if got := summary(&d); got != c.want || d.Holds() != c.holds || d.Adopted != c.adopted {
			t.Errorf("%q against %q: %q, holds %v, adopted %v", c.source, c.copied, got, d.Holds(), d.Adopted)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(Encode(listing("a=1 b/c=2").Files))
	f.Fuzz(func(t *testing.T, stored []byte) {
		if files, err := Decode(nil, stored); err == nil && !slices.Equal(Encode(files), stored) {
			t.Errorf("%q is read as %v", stored, files)
		}
	})
}
