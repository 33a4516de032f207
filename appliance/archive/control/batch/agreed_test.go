package batch

import (
	"reflect"
	"strings"
	"testing"

	"signalbox/appliance/archive/control/preflight"
)

func TestAFreshPreviewMustStayWithinTheAgreedOne(t *testing.T) {
	agreed := Agreed{SourceRev: "s", TargetRev: "t", Files: 3, Carried: 100, Warnings: []string{`2 files of "a: b" have holes: x, y`}}
	for _, c := range []struct {
		change  func(*Agreed)
		refresh bool
		want    string
	}{
		{func(*Agreed) {}, true, ""},
		{func(a *Agreed) { a.Carried, a.TargetRev, a.Warnings = 50, "more", nil }, false, ""},
		{func(a *Agreed) { a.Warnings = []string{`1 files of "a: b" have holes: x`} }, false, ""},
		{func(a *Agreed) { a.SourceRev = "other" }, false, "changed at the source"},
		{func(a *Agreed) { a.TargetRev = "other" }, true, "to be refreshed has changed"},
		{func(a *Agreed) { a.Trashed = 1 }, true, "to be refreshed has changed"},
		{func(a *Agreed) { a.Files = 4 }, false, "4 files, not 3"},
		{func(a *Agreed) { a.Carried = 101 }, false, "101 B, not 100 B"},
		{func(a *Agreed) { a.LeftOut = 1 }, false, "left out"},
		{func(a *Agreed) { a.Warnings = []string{`2 files of "a: b" are linked`} }, false, "new warning"},
	} {
		fresh := agreed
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
