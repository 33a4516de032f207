package console_test

import (
	"net/http"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/sample"
	"signalbox/appliance/config"
	"signalbox/transport/api/shape"
)

func TestArchivePages(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	s := appliancetest.Start(t)
	v := signedIn(t, s, "viewer")
	v.get("/jobs").shows("signalbox jobs preview transfer")
	v.get("/daemons").shows("signalbox daemon run")
	v.get("/routes").shows("signalbox routes create")

	sample.Open(t, s.URL(), s.Config.DataDir).FillArchive()
	v.get("/jobs").shows("3 jobs are in progress. 1 needs a decision", "invoices-2025 Copy from nas to attic completed")
	v.get("/jobs?open=true").shows("product-photos", "step 4 of 5").lacks("invoices-2025")
	v.get("/jobs?state=failed").shows("No jobs match", "--state failed")
	job := func(state string) seen {
		var jobs shape.Page[shape.Job]
		s.Do("GET", "/jobs?state="+state, nil, http.StatusOK, &jobs)
		return v.get("/jobs/" + jobs.Items[0].ID[:18])
	}
	job("completed").shows("3 files checked", "read back", "nas-to-attic").lacks("not started")
	job("running").shows("Verify the copy on attic running", "not started").lacks("read back")
	v.get("/daemons").shows("2 of 3 daemons online", "offsite offline")
	v.get("/daemons/nas").shows("Connected from", "database-dumps nas-content present 2", "free of")
	v.get("/daemons/offsite").shows("Not connected", "Copy from nas to offsite").lacks("attic")
	v.get("/routes").shows("nas-to-attic ready nas attic")
	v.get("/routes/nas-to-attic").shows("Files can be transferred from nas to attic", "attic-receive").lacks("Remove…")
	v.get("/policies/two-copies").shows("disabled", "What it would do if enabled", "database-dumps").lacks("Enable…")

	held := job("manual").shows("offsite target", "Server Daemon", "Committed yes no", "Every file stays where it is").lacks("Abandon…")
	v.get(held.path + "/abandon").is(http.StatusForbidden)
	v.post(held.path+"/abandon", "reason", "x", "confirm", "video-masters").is(http.StatusForbidden)
	o := signedIn(t, s, "operator")
	o.get("/").shows("Compare and decide")
	o.get(held.path).shows("Not possible. The job has ended on nas", "Mark as completed…", "Abandon…").lacks("Cancel job", "Resume…")
	o.get(held.path + "/resume").is(http.StatusConflict)
	o.get(held.path + "/cancel").is(http.StatusConflict)
	o.post(held.path+"/abandon", "confirm", "video-masters").lacks("The job is now")
	o.post(held.path+"/abandon", "reason", "disk lost", "confirm", "video").is(http.StatusUnprocessableEntity, "Does not match")
	o.post(held.path+"/abandon", "reason", "disk lost", "confirm", "video-masters").shows("video-masters failed").lacks("Decide")
	o.post(job("running").path+"/cancel", "reason", "wrong target").shows("cancel").lacks("Cancel job…")
}

func TestArchivePagesWhenItIsOff(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, appliancetest.WithConfig(func(c *config.Config) { c.Archive.Enabled = false }))
	v := signedIn(t, s, "admin")
	for _, path := range []string{"/jobs", "/jobs/0123", "/daemons", "/daemons/nas", "/routes", "/routes/home", "/copies", "/batches", "/policies/new"} {
		v.get(path).is(http.StatusNotFound, "The archive is turned off", "enabled = true")
	}
}
