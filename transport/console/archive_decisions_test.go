package console_test

import (
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/sample"
	"signalbox/appliance/archive/files/beneath"
)

// preview asks for a job with the only content that the form offers on a machine, and waits until it may start.
func (r *archiveRig) preview(on *appliancetest.Machine, operation string, more ...string) seen {
	r.t.Helper()
	ask := r.until("/daemons/"+on.ID.String(), "Start a job…").leads("Start a job…")
	wish := append([]string{"what", r.get(ask).offered("what"), "operation", operation, "route", r.route}, more...)
	return r.until(r.post(ask, wish...).shows().path, "holiday ready")
}

func TestACopyIsTriedAgainAdoptedAndRefreshed(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	var full atomic.Bool
	r := newArchiveRig(t, func(_, attic *appliancetest.Machine) {
		attic.Options.Files = func(string) beneath.Hook {
			return func(op beneath.Op, _ string) error {
				if op == beneath.OpCreate && full.Load() {
					return syscall.ENOSPC
				}
				return nil
			}
		}
	})
	r.preview(r.nas, "transfer").shows("Copy them instead with “Copy the data instead").lacks("--copy", "policies.")
	preview := r.preview(r.nas, "transfer", "copy", "true").shows("No problems found", "The checksums of its files")
	full.Store(true)
	job := r.until(r.post(preview.leads("Copy…")).path, "then retry: “Try again”")
	r.s.Eventually("the job to be tried again", func() bool { return r.post(job.path+"/retry").status == http.StatusOK })
	full.Store(false)
	r.s.Eventually("the job to complete", func() bool {
		r.post(job.path + "/retry") // the first may have come while the disk was still full
		return strings.Contains(r.get(job.path).text(), "holiday completed")
	})

	r.until(r.post(r.preview(r.nas, "adopt").shows("Verify and adopt holiday").leads("Adopt…")).path, "holiday completed").shows("Adopt on nas")

	r.nas.Put(appliancetest.ContentRoot, "holiday/beach/3.jpg", []byte("new"))
	r.s.Eventually("the new file to be listed", func() bool { return strings.Contains(r.post("/inventory").text(), "Only nas has") })
	refresh := r.preview(r.nas, "refresh", "copy", "true").shows("1 new, 0 changed, 0 gone")
	r.until(r.post(refresh.leads("Refresh…")).path, "holiday completed").shows("Refresh attic from nas")
	if got, err := os.ReadFile(r.attic.Path(appliancetest.ContentRoot, "holiday/beach/3.jpg")); string(got) != "new" {
		t.Errorf("the refreshed copy has %q: %v", got, err)
	}
}

func TestAMoveWantsItsNameAndEndsInTheTrash(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newArchiveRig(t, func(_, _ *appliancetest.Machine) {})
	preview := r.preview(r.nas, "move", "policies.trash_retention_seconds", "2d").shows("deleted after 2 days").lacks("--allow")
	r.get(preview.leads("Change…")).shows("Keep evicted content in the trash for")
	r.post(preview.leads("Move…")).is(http.StatusUnprocessableEntity)
	r.until(r.post(preview.leads("Move…"), "confirm", "holiday").path, "holiday in trash")
	r.until("/jobs", "keep on attic in trash")
	_, there := os.Stat(r.attic.Path(appliancetest.ContentRoot, "holiday/beach/1.jpg"))
	if _, here := os.Stat(r.nas.Path(appliancetest.ContentRoot, "holiday/beach/1.jpg")); there != nil || !os.IsNotExist(here) {
		t.Errorf("at the target: %v; at the source: %v", there, here)
	}
}

func TestAHeldJobIsResumedOrTakenAsCompleted(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	for decision, want := range map[string]string{"Resume…": "video-masters waiting", "Mark as completed…": "video-masters completed"} {
		t.Run(decision, func(t *testing.T) {
			t.Parallel()
			s := appliancetest.Start(t)
			sample.Open(t, s.URL(), s.Config.DataDir).FillHeldJob()
			o := signedIn(t, s, "operator")
			ask := o.get(o.get("/").leads("Compare and decide")).leads(decision)
			o.post(ask, "confirm", "video-masters").is(http.StatusUnprocessableEntity, "Must not be empty")
			o.post(ask, "reason", "looked at it", "confirm", "video-masters").shows(want).lacks("Decide")
		})
	}
}

func TestWhatTheServerWouldRefuseHasNoButton(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	s := appliancetest.Start(t)
	sample.Open(t, s.URL(), s.Config.DataDir).FillHeldJob()
	o := signedIn(t, s, "operator")
	job := o.get(o.get("/").leads("Compare and decide")).shows("Resume…", "The job is held: the server cannot").lacks("has recorded it as")
	s.Stop()
	s.Write(`UPDATE archive_jobs SET undone = 1`)
	s.Restart()
	o.get(job.path).shows("Not possible. A daemon has rolled back its changes.", "Abandon…").lacks("Resume…", "Cancel job", "Try again")
	o.post(job.path+"/resume", "reason", "looked at it").is(http.StatusConflict)
}

func TestAPolicyTriesAgainAndForgets(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	clock := appliancetest.NewJump(0)
	r := newArchiveRig(t, func(_, _ *appliancetest.Machine) {}, appliancetest.WithClock(clock))
	r.post("/queue/pause")
	policy := r.post("/policies/new", "name", "keep", "rule.source", r.nas.ID.String(), "rule.select.all", "true", "rule.on", r.attic.ID.String(),
		"rule.copies", "1", "rule.give_up", "true", "rule.give_up.retention_seconds", "0s", "rule.give_up.allow_library_links", "true").shows("disabled").lacks("Try again")
	batch := r.post(policy.path+"/enable", "revision", r.get(policy.path+"/enable").offered("revision"), "confirm", "keep").leads("View its jobs")
	r.post(r.until(batch, "1 queued").leads("Cancel…")).shows("cancelled")
	r.post(r.until(policy.path, "“Try again” allows it again").leads("Try again")).shows().lacks("allows it again")
	r.post("/queue/resume")
	r.until("/jobs?operation=evict", "keep on attic completed")

	if err := os.RemoveAll(r.attic.Path(appliancetest.ContentRoot, "holiday")); err != nil {
		t.Fatal(err)
	}
	clock.By(time.Hour + time.Minute) // until then a copy that is not listed may only be late
	r.s.Eventually("the loss to be seen", func() bool { return strings.Contains(r.post(policy.path+"/dry-run").text(), "Forget lost content") })
	r.get(policy.path + "/forget").shows("Lacking an intact copy now: holiday")
	r.post(policy.path + "/forget").shows("No content matches")
}
