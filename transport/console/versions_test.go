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
	r.until("/jobs", "to attic completed")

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
	r.until("/jobs", "Refresh attic from nas completed")
	r.s.Eventually("the refreshed copy to be listed", func() bool {
		return r.s.Count(`SELECT count(*) FROM daemon_resources a JOIN daemon_resources b USING (tree)
			WHERE a.daemon_no < b.daemon_no AND NOT a.absent AND NOT b.absent AND instr(a.summary, CAST('holiday' AS BLOB))`) > 0
	})
	r.get("/versions?path=nothing").shows("is in no known folder")
	ask := r.get("/versions?path=holiday").shows(photo, "Replaced").leads("Restore…")
	r.post(r.get(policy.path).leads("Restore…"), "beside", "true").is(http.StatusOK)
	r.get(ask).shows("The preview changes no file")
	r.post("/versions/restore", "path", photo, "as_of", "last week").is(http.StatusUnprocessableEntity)
	preview := r.post(ask).is(http.StatusOK)
	r.until(preview.path, "1 changed")
	r.post(r.get(preview.path).shows("holiday as of").leads("Restore…"))
	r.s.Eventually("the restored file", func() bool {
		got, _ := os.ReadFile(r.nas.Path(appliancetest.ContentRoot, photo))
		return string(got) == string(original)
	})
	r.until("/jobs", "Restore to nas from attic completed").lacks("Refresh nas")

	whole := r.post("/versions/restore", "path", r.nas.Path(appliancetest.ContentRoot, ""), "as_of", "today", "beside", "true").is(http.StatusOK)
	r.until(whole.path, "Restore…")
	r.get(r.get(whole.path).leads("Restore…")).shows("moves to the trash")
}
