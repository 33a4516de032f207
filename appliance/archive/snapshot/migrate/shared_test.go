package migrate

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/archive/snapshot"
)

func byRoot(s Source) string { return "of-" + s.Root }

func TestASharedRootBecomesABackupForEachSource(t *testing.T) {
	r := shared(t)
	put(t, r.dst+"/torrent/film", "seeded")
	before, sources := r.listing(moved...), r.src
	scans := Source{"nas", "scans", "/scans"}
	facts := Facts{Name: byRoot, Sources: map[string]Source{"taxes": scans, "inbox": scans, "manual": scans}, Mirrored: []string{"taxes"}, Now: later}
	result, err := r.run(facts, func(op beneath.Op, name string) error {
		if op == beneath.OpOpen && slices.Contains([]string{"film", "bill.txt"}, filepath.Base(name)) {
			t.Errorf("%s was read", name)
		}
		return nil
	})
	testkit.NoError(t, err)
	if b := result.Backups; len(b) != 3 || b[1].Source != (Source{"nas", "photos", "/tmp/signalbox-shared/nas/photos"}) || b[2].Source != scans {
		t.Fatalf("%+v", b)
	}
	for name, want := range map[string][]string{"of-": nil, "of-photos": {"camera", "pets", "trip"}, "of-scans": {"taxes"}} {
		if got := testkit.Must(snapshot.Shown(t.Context(), r.backup().Root, name)); !slices.Equal(got, want) {
			t.Errorf("%s shows %q, want %q", name, got, want)
		}
	}
	for _, root := range []string{"photos", "scans"} {
		r.name, r.src = "of-"+root, sources+"/"+root
		for _, at := range r.times() {
			s, want := r.asOf(at), texts(t, filepath.Join(r.references, at.Format(time.RFC3339), root))
			if got := texts(t, r.extract(s.Tree, s.Attrs)); !maps.Equal(got, want) {
				t.Errorf("%s had %q as of %s, want %q", root, got, at, want)
			}
		}
	}
	r.name = "of-"
	r.wantNamed(file("manual/a.txt", "the first version of scans/manual/a.txt\n"))
	if after := r.listing(moved...); !slices.Equal(before, after) {
		t.Errorf("the root has changed:\n%s\n%s", before, after)
	}

	r.name, r.src = "of-photos", sources+"/photos"
	shown := texts(t, r.dst)
	if _, sent := r.take(); len(sent) > 0 || !maps.Equal(shown, texts(t, r.dst)) {
		t.Errorf("sent %q, and the root has %q", sent, texts(t, r.dst))
	}
}

func TestASourceKeepsTheTrashOfItsEviction(t *testing.T) {
	r := shared(t)
	photos := beneathtest.Open(t, r.src+"/photos")
	evicted := testkit.Must(filepath.Glob(r.src + "/photos/.archive-control/trash/*/camera/1.jpg"))
	testkit.Must(Run(t.Context(), photos, Facts{Name: byRoot}))
	if len(evicted) != 1 || testkit.Must(os.Stat(evicted[0])).Size() == 0 || len(testkit.Must(snapshot.Names(photos))) > 0 {
		t.Errorf("the trash had %q", evicted)
	}

	r.name, r.dst = "of-", r.src+"/scans"
	before := texts(t, r.dst)
	r.migrate(Facts{Name: byRoot})
	r.wantNamed(file("taxes/2026.txt", "the first version of scans/taxes/2026.txt\na second version\n"))
	put(t, r.dst+"/taxes/notes.txt", "edited")
	before["taxes/notes.txt"] = "edited"
	if testkit.Must(r.backup().Scrub(t.Context(), snapshot.Part{})); !maps.Equal(before, texts(t, r.dst)) {
		t.Errorf("a scrub has changed the source to %q", texts(t, r.dst))
	}
}
