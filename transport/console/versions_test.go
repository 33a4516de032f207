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

	const photo = "holiday/beach/1.jpg"
	original, err := os.ReadFile(r.nas.Path(appliancetest.ContentRoot, photo))
	if err != nil {
		t.Fatal(err)
	}
	r.nas.Put(appliancetest.ContentRoot, photo, []byte("a mistake"))
	r.s.Eventually("the version", func() bool {
		r.post(policy.path + "/dry-run")
		return strings.Contains(r.get("/versions?path=holiday").text(), "1 old version")
	})
	r.get("/versions?path=nothing").shows("known backup has")
	ask := r.get("/versions?path=holiday").shows(photo, "Replaced").leads("Restore…")
	r.get(ask).shows("The preview changes no file")
	r.post("/versions/restore", "path", photo, "as_of", "last week").is(http.StatusUnprocessableEntity)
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
