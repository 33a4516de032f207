package policy

import (
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/archive/files/folder"
)

// changed makes n resources, each with so many files, and so many of those rewritten.
func changed(n, files, rewritten int) []change {
	return slices.Repeat([]change{{root: "home", content: "tree:a", files: files, rewritten: rewritten}}, n)
}

// garbled is changed for files that have stopped being what they were.
func garbled(n, files, rewritten int) []change {
	return slices.Repeat([]change{{root: "home", content: "tree:a", files: files, rewritten: rewritten, garbled: rewritten}}, n)
}

func TestLooseFilesWithTheSameNewBytesAreNoEdits(t *testing.T) {
	list := []change{{revisedTo: "aa"}, {revisedTo: "bb"}, {revisedTo: "aa"}, {}, {}}
	doubtEqualEdits(list)
	for i, want := range []int{1, 0, 1, 0, 0} {
		if list[i].rewritten != want {
			t.Errorf("%d: %+v", i, list[i])
		}
	}
}

func TestRootRisk(t *testing.T) {
	type parts = [][]change
	for _, c := range []struct {
		name  string
		limit int
		root  parts
		want  string
	}{
		{"all loose files", 0, parts{changed(12, 1, 1)}, "12 of 12 loose files of root home"},
		{"beside untouched folders", 0, parts{changed(12, 1, 1), changed(20, 10, 0), changed(5, 1000, 0)}, "12 of 12 loose files of"},
		{"many of more", 0, parts{changed(11, 1, 1), changed(19, 1, 0)}, "11 of 30"},
		{"a small share", 0, parts{changed(12, 1, 1), changed(100, 1, 0)}, ""},
		{"half", 0, parts{changed(6, 1, 1), changed(6, 1, 0)}, ""},
		{"three garbled of twelve", 0, parts{garbled(3, 1, 1), changed(9, 1, 0)}, "3 files of root home no longer look"},
		{"two garbled", 0, parts{garbled(2, 1, 1), changed(9, 1, 0)}, ""},
		{"one in each large folder", 60, parts{garbled(3, 500, 1)}, "3 files of root home no longer look"},
		{"the only three", 0, parts{changed(3, 1, 1)}, ""},
		{"parts of small folders", 0, parts{changed(4, 3, 2)}, "8 of 12 loose files and files in small folders"},
		{"an edit beside a held folder", 0, parts{changed(2, 1, 1), changed(1, 5, 5)}, ""},
		{"an edit beside two", 0, parts{changed(1, 1, 1), changed(2, 500, 400)}, "2 folders beside it"},
		{"an edit beside work in two", 0, parts{changed(1, 1, 1), changed(2, 500, 100)}, ""},
		{"above the user's limit", 20, parts{changed(4, 1, 1), changed(8, 1, 0)}, "4 of 12"},
		{"below it", 95, parts{changed(11, 1, 1), changed(1, 1, 0)}, ""},
	} {
		if got := rootRisk(slices.Concat(c.root...), c.limit, false); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestRewrittenFiles(t *testing.T) {
	files := func(n int, first ...string) folder.Group {
		return folder.Group{Count: n, Bytes: uint64(100 * n), First: first}
	}
	for name, c := range map[string]struct {
		d    folder.Difference
		want int
	}{
		"edits":              {folder.Difference{Edited: files(3), NewBytes: 300}, 3},
		"encrypted, renamed": {folder.Difference{Missing: files(4), Deleted: files(3), NewBytes: 400}, 3},
		"a formatter":        {folder.Difference{Edited: files(30), Revised: 28}, 2},
		"beside garbage":     {folder.Difference{Edited: files(30), Revised: 28, Garbled: 1}, 30},
		"renames":            {folder.Difference{Missing: files(4), Deleted: files(3), NewBytes: 100}, 0},
		"new files":          {folder.Difference{Missing: files(4), NewBytes: 400}, 0},
		"moved away":         {folder.Difference{Deleted: files(3)}, 0},
		"git gc":             {folder.Difference{Missing: files(2, "a/.git/p", "a/.git/q"), Deleted: files(9, "a/.git/1"), NewBytes: 200}, 0},
	} {
		if got := rewrittenFiles(&c.d, 0); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

// guarded judges the loose files a, b, c and so on, each rewritten or not.
func guarded(adjust func(s *scene, list []change), rewritten ...int) *scene {
	s := newScene()
	s.heldChanges, s.postponed = map[sourceResource]heldChange{}, map[sourceResource]time.Time{}
	var list []change
	for i, n := range rewritten {
		list = append(list, change{resourceID: string(rune('a' + i)), root: "home", content: "tree:a", files: 1, rewritten: n, since: s.now, at: s.now})
	}
	adjust(s, list)
	pl := s.planner(s.policies[0])
	pl.guardRoot(pl.together(list))
	return s
}

func TestGuardRoot(t *testing.T) {
	hashing := func(_ *scene, list []change) {
		for i := range list {
			if c := &list[i]; c.rewritten == 0 {
				c.unknown, c.awaited, c.since = true, true, time.Time{}
			}
		}
	}
	for name, c := range map[string]struct {
		s               *scene
		held, postponed int
	}{
		"the first waits for the others":   {guarded(hashing, 1, 0, 0, 0), 0, 1},
		"unless they cannot matter":        {guarded(hashing, 1, 0, 0), 0, 0},
		"a hold waits to be complete":      {guarded(hashing, 1, 1, 1, 1, 0), 0, 4},
		"but not for ever":                 {guarded(func(s *scene, l []change) { hashing(s, l); s.now = s.now.Add(othersPatience) }, 1, 1, 1, 1, 0), 4, 0},
		"what has passed counts":           {guarded(func(_ *scene, l []change) { l[0].passed, l[1].passed = true, true }, 1, 1, 1, 1), 4, 0},
		"edits of earlier days do not add": {guarded(func(s *scene, l []change) { l[0].at = s.now.Add(-day) }, 1, 1, 1, 1), 0, 0},
	} {
		if len(c.s.heldChanges) != c.held || len(c.s.postponed) != c.postponed {
			t.Errorf("%s: %d held, %d postponed", name, len(c.s.heldChanges), len(c.s.postponed))
		}
	}
}
