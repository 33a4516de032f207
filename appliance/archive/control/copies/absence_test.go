package copies

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

func TestWhatAnAbsenceIs(t *testing.T) {
	// A resource is a torrent of two files and 100 bytes in a client, unless words say otherwise.
	resource := func(words string) *pb.ResourceSummary {
		if words == "" {
			return nil
		}
		s := &pb.ResourceSummary{Resource: &pb.ResourceRef{Identity: &pb.ResourceIdentity{InfohashV1: "aa"}}, ContentRootId: "r", FileCount: 2,
			LogicalBytes: 100, SelectedBytes: 100, CompletedSelectedBytes: 100, Seeding: &pb.SeedingFacts{}, Footprint: &pb.Footprint{Bytes: 100}}
		size := func(n uint64) { s.LogicalBytes, s.SelectedBytes, s.CompletedSelectedBytes = n, n, n }
		for word := range strings.FieldsSeq(words) {
			map[string]func(){
				"torrent":  func() {},
				"archived": func() {},
				"folder": func() {
					s.Resource.Identity, s.Footprint.Marks = &pb.ResourceIdentity{TreeFingerprint: "bb"}, []uint64{1}
				},
				"edited":     func() { s.Resource.Identity.TreeFingerprint = "cc" },
				"grown":      func() { size(200) },
				"shrunk":     func() { size(50) },
				"emptied":    func() { size(0) },
				"old":        func() { s.Footprint = nil },
				"half":       func() { s.CompletedSelectedBytes = 50 },
				"nothing":    func() { s.CompletedSelectedBytes = 0 },
				"outside":    func() { s.ContentRootId = "" },
				"reselected": func() { s.SelectedBytes = 150 },
				"checking":   func() { s.BackendState = pb.BackendState_BACKEND_STATE_CHECKING },
				"moving":     func() { s.BackendState = pb.BackendState_BACKEND_STATE_MOVING },
				"error":      func() { s.BackendState = pb.BackendState_BACKEND_STATE_ERROR },
			}[word]()
		}
		return s
	}
	empty, all := &pb.Trace{}, &pb.Trace{Bytes: 100}
	for _, c := range []struct {
		was, now string
		trace    *pb.Trace
		want     finding
		due      due
	}{
		{"torrent", "torrent", nil, noLoss, notDue},
		{"torrent", "", nil, unconfirmed, dueNow},
		{"torrent", "", empty, gone, notDue},
		{"torrent", "", &pb.Trace{Bytes: 3}, gone, notDue},
		{"torrent", "", all, unlisted, notDue},
		{"torrent", "", &pb.Trace{Unknown: true}, unlisted, notDue},
		{"torrent old", "", nil, unlisted, notDue},
		{"torrent", "half", nil, lacking, notDue},
		{"torrent", "nothing", empty, gone, notDue},
		{"torrent", "nothing", all, lacking, notDue},
		{"torrent", "nothing checking", nil, unconfirmed, dueLater},
		{"torrent", "nothing moving", empty, unconfirmed, dueLater},
		{"torrent", "outside", nil, unlisted, notDue},
		{"torrent", "outside", empty, unlisted, notDue},
		{"torrent", "outside half", nil, lacking, notDue},
		{"torrent", "outside moving", nil, unconfirmed, dueLater},
		{"torrent", "reselected", nil, noLoss, notDue},
		{"torrent", "reselected nothing", nil, noLoss, notDue},
		{"torrent", "reselected nothing outside", all, lacking, notDue},
		{"torrent", "error", all, unconfirmed, notDue},
		{"torrent", "error", &pb.Trace{Bytes: 60}, lacking, notDue},
		{"torrent", "error", empty, gone, notDue},
		{"folder", "", empty, gone, notDue},
		{"folder", "", &pb.Trace{Moved: true}, noLoss, notDue},
		{"folder", "", all, noLoss, notDue},
		{"folder old", "", nil, unlisted, notDue},
		{"folder", "folder edited shrunk", nil, noLoss, notDue},
		{"folder archived", "folder edited grown", nil, noLoss, notDue},
		{"folder archived", "folder edited shrunk", nil, lacking, notDue},
		{"folder", "folder edited emptied", empty, gone, notDue},
		{"folder", "folder edited error", all, unconfirmed, notDue},
	} {
		was := resource(c.was)
		a := &absence{was: was, key: keyOfSummary(was), state: unconfirmed, archived: strings.Contains(c.was, "archived")}
		if got, due := a.judge(sighting{listed: resource(c.now), trace: c.trace}); got != c.want || due != c.due {
			t.Errorf("%q listed as %q, trace %v: %q, due %d", c.was, c.now, c.trace, got, due)
		}
	}
}

func TestACommittedCopyIsScrubbedBeforeItIsListed(t *testing.T) {
	r := newRig(t)
	r.hold(1)
	r.secondGoesOffline()
	key := KeyOf(r.ref(0, 0).Identity)
	r.read(0, key, time.Now(), 2, 100)
	r.write(func(tx *store.Tx) error {
		if err := tx.Do(`DELETE FROM daemon_resources WHERE daemon_no = 1`); err != nil {
			return err
		}
		return markOutdated(tx, place{1, r.ref(0, 0).ResourceId})
	})
	if ordered, err := r.Scrub(t.Context(), key, uuid.Nil); err != nil || len(ordered) != 1 || ordered[0].Daemon != "attic" {
		t.Errorf("scrub: %v, %v", ordered, err)
	}
	if sweeps, err := r.ScrubAll(t.Context(), uuid.Nil, true); err != nil || sweeps[0].Copies != 1 || r.orders() != 2 {
		t.Errorf("scrub of all: %+v, %v", sweeps, err)
	}
}

func TestEqualNamesAreToldApart(t *testing.T) {
	// A place is daemon, root, directory and category.
	for places, want := range map[string]string{
		"nas r a tv, nas r b anime": "tv; anime",
		"nas r a tv, nas r b tv":    "a; b",
		"nas r a tv, nas r  ":       "r/a; r",
		"nas r a , box r a ":        "nas:r/a; box:r/a",
		"nas r a , nas r a ":        "nas:r/a, tree:0; nas:r/a, tree:1",
		"nas r a tv":                "",
	} {
		var list []*Content
		for place := range strings.SplitSeq(places, ", ") {
			p := strings.Split(place, " ")
			list = append(list, &Content{Name: "Season 1", Key: "tree:" + string(rune('0'+len(list))), Copies: []*Copy{{Daemon: p[0],
				Summary: &pb.ResourceSummary{ContentRootId: p[1], RelativeDir: p[2], Category: p[3],
					Resource: &pb.ResourceRef{Identity: &pb.ResourceIdentity{DisplayName: "Season 1"}}}}}})
		}
		qualify(list)
		var got []string
		for _, c := range list {
			got = append(got, c.Qualifier)
		}
		if strings.Join(got, "; ") != want {
			t.Errorf("%s: %q", places, got)
		}
		if path := got[0] + "/Season 1"; len(list) > 1 && !strings.Contains(path, ",") {
			if chosen := slices.DeleteFunc(slices.Clone(list), func(c *Content) bool { return !c.at(path) }); len(chosen) != 1 || chosen[0] != list[0] {
				t.Errorf("%s: %s chooses %d", places, path, len(chosen))
			}
		}
	}
}

func TestLostContentKeepsItsSize(t *testing.T) {
	c := &Content{Copies: []*Copy{{}}, Absent: []*AbsentCopy{{Machine: &Machine{Name: "nas"}, State: Gone, Alert: AlertLost,
		Summary: &pb.ResourceSummary{LogicalBytes: 7, FileCount: 2}}}}
	if c.judgeAbsent(); c.Verdict != Lost || c.Bytes != 7 || c.Files != 2 {
		t.Errorf("got %+v", c)
	}
}
