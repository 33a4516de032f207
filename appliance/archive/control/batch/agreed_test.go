package batch

import (
	"reflect"
	"strings"
	"testing"

	"signalbox/appliance/archive/control/preflight"
)

func TestAFreshPreviewMustStayWithinTheAgreedOne(t *testing.T) {
	agreed := Agreed{SourceRev: "s", TargetRev: "t", Files: 3, Carried: 100,
		Warnings:     []string{"2 files have holes", "daemon attic may be unable to write into directories of another user"},
		WarningCodes: []string{"holes_lost", ""}} // the second was stored by a version that gave it no code
	warns := func(code, text string) func(*Agreed) {
		return func(a *Agreed) { a.WarningCodes, a.Warnings = []string{code}, []string{text} }
	}
	for _, c := range []struct {
		change  func(*Agreed)
		refresh bool
		want    string
	}{
		{func(*Agreed) {}, true, ""},
		{func(a *Agreed) { a.Carried, a.TargetRev = 50, "more" }, false, ""},
		{warns("holes_lost", "1 sparse file is filled with zeros"), false, ""},
		{warns("target_directory_closed", "some directories are read-only"), false, "new warning"},
		{func(a *Agreed) { a.SourceRev = "other" }, false, "changed at the source"},
		{func(a *Agreed) { a.TargetRev = "other" }, true, "to be refreshed has changed"},
		{func(a *Agreed) { a.Trashed = 1 }, true, "to be refreshed has changed"},
		{func(a *Agreed) { a.Files = 4 }, false, "4 files, not 3"},
		{func(a *Agreed) { a.Carried = 101 }, false, "101 B, not 100 B"},
		{func(a *Agreed) { a.LeftOut = 1 }, false, "left out"},
		{warns("shares_bytes", "2 files have holes"), false, "new warning"},
	} {
		fresh := agreed
		fresh.Warnings, fresh.WarningCodes = nil, nil
		c.change(&fresh)
		if got := agreed.exceeded(fresh, c.refresh); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%+v: %q, want %q", fresh, got, c.want)
		}
	}
}

func TestSpaceAddsUp(t *testing.T) {
	item := func(bytes uint64) Item {
		return Item{State: Queued, Agreed: Agreed{Files: 1, Carried: bytes, Needs: []preflight.Need{
			{Daemon: "nas", RootID: "out", Kind: "outbox", Bytes: bytes, FreeBytes: 500},
			{Daemon: "attic", RootID: "in", With: "films", Kind: "receive", Bytes: bytes, KeepFree: 100, FreeBytes: 1000}}}}
	}
	refused := func(name string) Item {
		return Item{State: Refused, Name: name, Detail: `file "` + name + `" is in the way`, Agreed: Agreed{Code: "path_conflict"}}
	}
	// Each fits by itself. 200 are promised and 100 stay free, so of 700 the third finds only 100, which the fourth takes.
	s := sum([]Item{item(300), refused("a"), item(300), item(400), item(100), refused("b"), {State: Skipped}}, map[string]uint64{"films": 200})
	want := []Space{{Daemon: "nas", Root: "out", Passing: 400, Free: 500},
		{Daemon: "attic", Root: "films", Stays: 1100, Queued: 200, KeepFree: 100, Free: 1000, Short: 400, Unfit: 1}}
	if !reflect.DeepEqual(s.Space, want) || s.Files != 4 || s.Carried != 1100 {
		t.Errorf("got %+v", s)
	}
	if len(s.Conflicts) != 1 || s.Conflicts[0].Items != 2 || s.Conflicts[0].First != "a" {
		t.Errorf("conflicts: %+v", s.Conflicts)
	}
}

func TestWarningsStoredWithoutACodeAreShownAsTheyAre(t *testing.T) {
	item := Item{State: Queued, Agreed: Agreed{Warnings: []string{"2 files have holes", "3 symbolic links are left out"}}}
	got := sum([]Item{item, item}, nil).Warnings
	if len(got) != 2 || got[0].Items != 2 || got[1].Text != "3 symbolic links are left out" {
		t.Errorf("%+v", got)
	}
}

func TestEveryWarningAndConflictIsCounted(t *testing.T) {
	var items []Item
	for i := range 40 {
		kind := strings.Repeat("x", i+1)
		items = append(items, Item{State: Refused, Detail: kind},
			Item{State: Queued, Agreed: Agreed{Warnings: []string{kind}, WarningCodes: []string{kind}}})
	}
	s, refused := sum(items, nil), 0
	for _, r := range s.Conflicts {
		refused += r.Items
	}
	if len(s.Warnings) != 40 || refused != 40 || len(s.Conflicts) > 31 {
		t.Errorf("%d warnings; %d items in %d conflicts", len(s.Warnings), refused, len(s.Conflicts))
	}
}

func TestARemarkSaysWhoseDetailsItHas(t *testing.T) {
	var list []Remark
	const varies = "details differ by item; for a: 2 links"
	for _, c := range [][3]string{{"a", "2 links", "2 links"}, {"b", "2 links", "2 links"}, {"c", "3 links", varies}, {"d", "4 links", varies}} {
		if list = remark(list, "links", c[0], c[1], "links"); len(list) != 1 || list[0].Text != c[2] {
			t.Errorf("after %s: %+v", c[0], list)
		}
	}
}
