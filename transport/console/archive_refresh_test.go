package console_test

import (
	"net/http"
	"os"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/transport/api/shape"
)

func TestAHeldRefreshIsApprovedAndUndone(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newArchiveRig(t, func(_, _ *appliancetest.Machine) {})
	policy := r.post("/policies/new", "name", "keep", "rule.source", r.nas.ID.String(), "rule.select.all", "true", "rule.on", r.attic.ID.String(),
		"rule.copies", "1", "rule.refresh", "true", "rule.refresh_limit_percent", "1").shows("up to 1%")
	r.post(policy.path+"/enable", "revision", "1")
	r.until("/jobs", "to attic completed")

	const photo = "holiday/beach/1.jpg"
	r.nas.Put(appliancetest.ContentRoot, photo, []byte("encrypted"))
	r.s.Eventually("the hold", func() bool { return strings.Contains(r.post(policy.path+"/dry-run").text(), "is held") })
	held := r.get(policy.path).lacks("policies approve")
	preview := r.get(held.leads("Preview the refresh on attic")).shows("1 changed")
	ask := held.leads("Approve refresh…")
	r.get(ask).shows("on attic: it would remove")
	r.post(ask).is(http.StatusUnprocessableEntity)
	r.post(ask, "previews", preview.path[strings.LastIndexByte(preview.path, '/')+1:]).shows()
	r.until("/jobs", "Refresh attic from nas completed")

	var jobs shape.Page[shape.Job]
	r.s.Do("GET", "/jobs", nil, 200, &jobs)
	ask = r.get("/jobs/" + jobs.Items[0].ID).leads("Restore…")
	r.get(ask).shows("undoes this refresh")
	r.until(r.post(ask).path, "holiday completed").shows("Restore on attic to before a refresh")
	if got, err := os.ReadFile(r.attic.Path(appliancetest.ContentRoot, photo)); err != nil || string(got) == "encrypted" {
		t.Errorf("the copy has %q: %v", got, err)
	}
}
