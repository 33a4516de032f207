package console_test

import (
	"net/http"
	"os"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
)

func TestAVersionIsListedAndRestored(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newArchiveRig(t, func(_, _ *appliancetest.Machine) {})
	policy := r.post("/policies/new", "name", "keep", "rule.source", r.nas.ID.String(), "rule.select.all", "true", "rule.on", r.attic.ID.String(),
		"rule.copies", "1", "rule.refresh", "true", "rule.refresh_limit_percent", "100", "rule.keep_versions_seconds", "90d",
		"rule.ignore", "*.tmp\r\n<b>").shows("keep old versions for 90 days", "Ignores *.tmp", "<b>")
	r.post(policy.path+"/enable", "revision", "1")
	r.until(policy.path, "Done 1")

	snapshots := r.until("/copies/holiday", "Snapshots").leads("Snapshots")

	const photo = "holiday/beach/1.jpg"
	original, err := os.ReadFile(r.nas.Path(appliancetest.ContentRoot, photo))
	if err != nil {
		t.Fatal(err)
	}
	r.nas.Put(appliancetest.ContentRoot, photo, []byte("a mistake"))
	r.s.Eventually("the version", func() bool {
		r.post(policy.path + "/dry-run")
		return strings.Contains(r.get("/folders/snapshots?path=holiday").text(), "1 changed")
	})
	r.get(snapshots).shows("2 snapshots on attic")
	versions := r.get("/folders/versions?path="+photo).shows("2 versions", "latest")
	_, versions.html, _ = strings.Cut(versions.html, "</li>")
	ask := versions.leads("Restore…")
	r.get(ask).shows("The preview changes no file")
	preview := r.post(ask).is(http.StatusOK)
	has := func(want string) {
		t.Helper()
		if got, _ := os.ReadFile(r.nas.Path(appliancetest.ContentRoot, photo)); string(got) != want {
			t.Errorf("the file has %d bytes, want %d", len(got), len(want))
		}
	}
	r.until(preview.path, "0 added, 1 replaced").shows(photo, "Nothing has changed yet")
	has("a mistake")
	r.post(preview.path + "/start")
	undo := r.until(preview.path, "The restore is completed").leads("Undo…")
	has(string(original))
	r.get(undo).shows("This changes the files")
	r.post(undo)
	r.until(preview.path, "The restore is undone")
	has("a mistake")
}
