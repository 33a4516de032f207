package console_test

import (
	"net/http"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/api/shape"
)

func TestABackupIsSetUpFromTwoPaths(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	admin := signedIn(t, s, "admin")
	admin.get("/folders").shows("No directory is backed up yet", "Back up a directory")
	signedIn(t, s, "viewer").get("/folders").lacks("Back up a directory")
	form := func(pairs ...string) seen { // of two values the first counts
		return admin.post("/folders/new", append(pairs, "from.machine", "desk", "from.path", "/docs", "to.path", "/my backup", "address", s.URL())...)
	}
	form("from.path", "~/docs").is(http.StatusUnprocessableEntity, "Must be an absolute path")
	form("to.path", "/docs/backup").is(http.StatusUnprocessableEntity, "outside the directory")
	if alone := form().shows("--machine desk --folder /docs --destination '/my backup'"); strings.Count(alone.text(), "code=") != 1 {
		t.Errorf("one machine needs one link:\n%s", alone.text())
	}
	guide := form("to.machine", "nas").shows("On desk", "--folder /docs", "On nas", "--destination '/my backup'", "Waiting for nas:/my backup to connect")
	if checked := admin.submit(admin.submit(guide)); checked.text() != guide.text() {
		t.Errorf("Check now has changed the guide from\n%s\nto\n%s", guide.text(), checked.text())
	}
	admin.post("/folders/progress?from.machine=desk&from.path=/docs&to.machine=nas&to.path=/b").shows("Waiting for desk:/docs").lacks("code=")
}

func TestABackupShowsItsHistoryAndChangesWhatItKeeps(t *testing.T) {
	r := newFolderRig(t, `echo first > a`)
	r.backsUp(`echo second > a`)
	form := r.get(r.until("/folders", "and 6 B of history").leads("Settings")).shows("Settings of "+r.from.String(), "Thin out")
	r.submit(form, "rule.thinning", "off").shows("Saved")
	form = r.get(form.path)
	r.submit(form, "rule.thinning", "off", "rule.keep_deleted_seconds", "soon").is(http.StatusUnprocessableEntity, "Must be a time")
	r.submit(form, "rule.thinning", "on").is(http.StatusConflict, "must be confirmed")
	r.submit(form, "rule.thinning", "on", "confirm", "true").shows("Saved")
	var p shape.ArchivePolicy
	if r.s.Do("GET", "/archive/policies/"+r.id, nil, http.StatusOK, &p); p.Rule.Thinning != "on" || !p.Enabled || len(p.Rule.Select.Exclude) == 0 {
		t.Errorf("the policy is %+v", p)
	}
}
