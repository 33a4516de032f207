package policy

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/archive/control/preflight"
	"signalbox/appliance/archive/files/sniff"
)

func TestUnusualTurnover(t *testing.T) {
	type refreshes = [][]preflight.PlannedFile
	const mib = 1 << 20
	files := func(change preflight.Change, from, to int, before *int64, after uint64) (list []preflight.PlannedFile) {
		for i := from; i < to; i++ {
			list = append(list, preflight.PlannedFile{Path: fmt.Sprint(i), Change: change, OldBytes: before, Logical: after})
		}
		return list
	}
	edit := func(from, to int) []preflight.PlannedFile {
		return files(preflight.Changed, from, to, new(int64(mib)), mib)
	}
	judged := func(verdict sniff.Verdict, list []preflight.PlannedFile) []preflight.PlannedFile {
		for i := range list {
			list[i].Verdict, list[i].SHA256 = verdict, [32]byte{byte(i)}
		}
		return list
	}
	oneNote := judged(sniff.Revised, edit(0, 90))
	for i := range oneNote {
		oneNote[i].SHA256 = [32]byte{1}
	}
	remove := func(from, to int) []preflight.PlannedFile {
		return files(preflight.Gone, from, to, new(int64(mib)), mib)
	}
	for _, c := range []struct {
		name    string
		files   int64 // of 1 MiB each, before the first refresh
		limit   int
		history refreshes
		want    string
	}{
		{"at the limit", 100, 0, refreshes{edit(0, 30)}, ""},
		{"above it", 100, 0, refreshes{edit(0, 31)}, "31 of 100 files"},
		{"the same files daily", 100, 0, refreshes{edit(0, 20), edit(0, 20), edit(0, 20)}, ""},
		{"other files daily", 100, 0, refreshes{edit(0, 20), remove(20, 40)}, "40 of 100 files, counting 1 earlier refresh"},
		{"temporary files", 100, 0, refreshes{files(preflight.Added, 100, 140, nil, mib), remove(100, 140)}, ""},
		{"two files of a small folder", 3, 0, refreshes{edit(0, 2)}, ""},
		{"half of it", 6, 0, refreshes{edit(0, 3)}, ""},
		{"three of four", 4, 0, refreshes{edit(0, 3)}, "3 of 4 files"},
		{"two thirds", 6, 0, refreshes{edit(0, 4)}, "4 of 6 files"},
		{"a week of work on a small project", 30, 0, refreshes{edit(0, 10), edit(10, 20)}, ""},
		{"more than a few", 30, 0, refreshes{edit(0, 7), edit(7, 14), edit(14, 21)}, "21 of 30 files"},
		{"many at once", 30, 0, refreshes{edit(0, 11)}, "11 of 30 files"},
		{"most of a small folder at once", 12, 0, refreshes{edit(0, 9)}, "9 of 12 files"},
		{"all of it at once", 2, 0, refreshes{edit(0, 2)}, "2 of 2 files"},
		{"all of it in turn", 2, 0, refreshes{edit(0, 1), edit(1, 2)}, ""},
		{"one database", 1, 0, refreshes{edit(0, 1)}, ""},
		{"one database, with a limit", 1, 60, refreshes{edit(0, 1)}, ""},
		{"truncated", 1, 0, refreshes{files(preflight.Changed, 0, 1, new(int64(mib)), 0)}, "remove 1"},
		{"few but large", 4, 0, refreshes{remove(0, 2)}, "remove 2"},
		{"a low limit is exact", 20, 5, refreshes{edit(0, 2)}, "the limit is 5%"},
		{"a formatter", 100, 0, refreshes{judged(sniff.Revised, edit(0, 100))}, ""},
		{"deletions after it", 100, 0, refreshes{judged(sniff.Revised, edit(0, 100)), remove(0, 31)}, "31 of 100 files"},
		{"a formatter, with a limit", 100, 60, refreshes{judged(sniff.Revised, edit(0, 100))}, "100 of 100 files"},
		{"the same text in all", 100, 0, refreshes{oneNote}, "89 of 100 files"},
		{"two garbled", 100, 0, refreshes{judged(sniff.Garbled, edit(0, 2))}, ""},
		{"three garbled", 100, 60, refreshes{judged(sniff.Garbled, edit(0, 3))}, "3 files no longer look"},
		{"in turn", 100, 0, refreshes{judged(sniff.Garbled, edit(0, 2)), judged(sniff.Garbled, edit(2, 3))}, "3 files no longer look"},
		{"an edit after they were approved", 100, 0, refreshes{judged(sniff.Garbled, edit(0, 3)), edit(3, 4)}, ""},
		{"one among many edits", 100, 0, refreshes{append(judged(sniff.Revised, edit(0, 50)), judged(sniff.Garbled, edit(50, 51))...)}, "51 of 100 files"},
		{"no limit", 20, 100, refreshes{remove(0, 20)}, ""},
	} {
		var sum turnover
		for _, changes := range slices.Backward(c.history) {
			sum.rewind(preflight.Baseline{CopyFiles: c.files, CopyBytes: c.files * mib}, changes)
		}
		if got := sum.unusual(c.limit); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestALoneFileMayLoseAFewLines(t *testing.T) {
	for _, c := range []struct {
		before, after int64
		held          bool
	}{{60, 20, false}, {60, 0, true}, {13_900, 3_900, false}, {500_000, 100, true}} {
		var over turnover
		over.rewind(preflight.Baseline{CopyFiles: 1, CopyBytes: c.before},
			[]preflight.PlannedFile{{Path: "todo.txt", Change: preflight.Changed, OldBytes: &c.before, Logical: uint64(c.after)}})
		if why := over.unusual(0); (why != "") != c.held {
			t.Errorf("from %d to %d bytes: %q", c.before, c.after, why)
		}
	}
}

func TestAFewEncryptedFilesHoldALargeFolder(t *testing.T) {
	for name, c := range map[string]struct {
		files, limit int
		suffix       string
		size         uint64
		held         bool
	}{
		"encrypted":          {4, 0, ".locked", 116, true},
		"with an id":         {4, 0, ".id-7.lock", 100, true},
		"three":              {3, 0, ".locked", 116, false},
		"the user's limit":   {4, 50, ".locked", 116, false},
		"converted":          {4, 0, ".avif", 40, false},
		"small files zipped": {4, 0, ".gz", 120, false},
	} {
		var changes []preflight.PlannedFile
		for i := range c.files {
			file := fmt.Sprint("photos/", i, ".jpg")
			changes = append(changes, preflight.PlannedFile{Path: file, Change: preflight.Gone, Logical: 100, OldBytes: new(int64(100))},
				preflight.PlannedFile{Path: file + c.suffix, Change: preflight.Added, Logical: c.size})
		}
		var over turnover
		over.rewind(preflight.Baseline{CopyFiles: 400, CopyBytes: 40_000}, changes)
		if why := over.unusual(c.limit); (why != "") != c.held {
			t.Errorf("%s: %q", name, why)
		}
	}
}

func TestDiskChange(t *testing.T) {
	type disks = preflight.Disks
	for _, c := range []struct {
		name     string
		was, now *disks
		held     bool
	}{
		{"an upgrade", nil, &disks{RootFingerprint: "a", Mounts: []string{"m"}}, false},
		{"accepted after an upgrade", nil, &disks{RootMark: "a"}, true},
		{"a downgrade", &disks{RootMark: "a"}, nil, false},
		{"another read-only root", &disks{RootFingerprint: "a"}, &disks{RootFingerprint: "b"}, true},
		{"a mount more", &disks{Mounts: []string{"m"}}, &disks{Mounts: []string{"l", "m"}}, false},
		{"a mount less", &disks{Mounts: []string{"l", "m"}}, &disks{Mounts: []string{"l"}}, true},
	} {
		if got := diskChange(c.was, c.now); (got != "") != c.held {
			t.Errorf("%s: got %q", c.name, got)
		}
	}
}

func TestGitMayPackItsObjects(t *testing.T) {
	for dir, held := range map[string]bool{".git/objects": false, "src": true} {
		var changes []preflight.PlannedFile
		for i := range 18 {
			changes = append(changes, preflight.PlannedFile{Path: fmt.Sprint("project/", dir, "/", i), Change: preflight.Gone, OldBytes: new(int64(100))})
		}
		var over turnover
		over.rewind(preflight.Baseline{CopyFiles: 44, CopyBytes: 4400}, changes)
		if why := over.unusual(0); (why != "") != held {
			t.Errorf("%s: %q", dir, why)
		}
	}
}

func TestGitNeverRewritesAnObject(t *testing.T) {
	id := strings.Repeat("5a", 20)
	for _, c := range []struct {
		path   string
		change preflight.Change
		held   bool
	}{
		{"project/.git/objects/5a/" + id[2:], preflight.Changed, true},
		{"project/.git/objects/pack/pack-" + id + ".pack", preflight.Changed, true},
		{"project/.git/modules/lib/objects/5a/" + id[2:], preflight.Changed, true},
		{"project.git/objects/5a/" + id[2:], preflight.Changed, true},
		{"project/.git/objects/5a/" + id[2:], preflight.Gone, false},
		{"project/.git/objects/pack/pack-" + id + ".idx", preflight.Changed, false},
		{"project/.git/objects/info/packs", preflight.Changed, false},
		{"project/.git/index", preflight.Changed, false},
	} {
		var over turnover
		over.rewind(preflight.Baseline{CopyFiles: 44, CopyBytes: 4400},
			[]preflight.PlannedFile{{Path: c.path, Change: c.change, OldBytes: new(int64(100)), Logical: 116}})
		if why := over.unusual(0); (why != "") != c.held {
			t.Errorf("%s, %s: %q", c.path, c.change, why)
		}
	}
}
