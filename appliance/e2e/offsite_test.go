package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/ops/backup/offsite"
	"signalbox/appliance/ops/datadir"
	"signalbox/transport/api/shape"
	"signalbox/transport/s3/s3test"
)

const takeOverPath = "/backups/offsite/take-over"

func secretIn(s *appliancetest.Server, file string) string {
	return strings.TrimSpace(string(testkit.Must(os.ReadFile(filepath.Join(s.Config.DataDir, file)))))
}

// claimElsewhere does to the bucket what a recovery on another machine does.
func claimElsewhere(t *testing.T, s *appliancetest.Server) {
	bucket := testkit.Must(offsite.Open(s.Config.Offsite, secret.NewText(secretIn(s, offsite.KeyFile))))
	defer bucket.Close()
	testkit.Must(bucket.Claim(t.Context(), t.TempDir(), s.Now()))
}

func refuseS3(w http.ResponseWriter, r *http.Request) bool {
	s3test.Refuse(w, r, "AccessDenied")
	return true
}

func hasTrouble(s *appliancetest.Server, name string) bool {
	return slices.ContainsFunc(statusOf(s).Attention, func(c shape.Concern) bool { return c.Key == "trouble-"+name })
}

func TestARevertedSnapshotHoldsWhatCameDueAndGoesOn(t *testing.T) {
	t.Parallel()
	bucket := s3test.Mock(t)
	s := appliancetest.Start(t, frozen(), configure(func(c *config.Config) { c.Offsite = bucket.Config() }))
	addSchedule(s, "missed", "clocked", s.Now().Add(time.Minute), "fire_one_missed")
	s.Stop()
	snapshot := map[string][]byte{}
	for _, name := range []string{datadir.DatabaseFile, datadir.StampFile, offsite.StateFile} {
		path := filepath.Join(s.Config.DataDir, name)
		snapshot[path] = testkit.Must(os.ReadFile(path))
	}
	s.Restart()
	if s.Stop(); s.Count(`SELECT count(*) FROM meta WHERE key = 'lost_changes'`) > 0 {
		t.Fatal("a restart counts as a loss")
	}
	for path, content := range snapshot {
		must(t, os.WriteFile(path, content, 0o600))
	}
	s.Clock.Advance(time.Hour)
	s.Restart()
	newAccessRig(t, s).contains("local", "GET /api/v1/status", "trouble-lost_changes", "reverted snapshot", "1 item is held")
	ws := dial(t, s.Mint("worker").Config)
	settle(t, ws)
	addSchedule(s, "new", "clocked", s.Now().Add(time.Second), "skip")
	s.Clock.Advance(time.Second)
	takesRuns(t, ws, "new")
}

func TestOffsiteBackupsOutlastAnOutageAndARotation(t *testing.T) {
	t.Parallel()
	bucket, logs := s3test.Mock(t), t.TempDir()
	log := testkit.Must(os.Create(filepath.Join(logs, "log")))
	defer log.Close()
	bucket.Intercept(refuseS3)
	s := appliancetest.Start(t, frozen(), appliancetest.WithLog(log), configure(func(c *config.Config) {
		backedUpDaily(c)
		c.Offsite = bucket.Config()
	}))
	withAttachment(t, s)
	h := tellTroubles(t, s, "offsite")
	ws := dial(t, s.Mint("worker").Config)
	settle(t, ws)
	addSchedule(s, "unaffected", "clocked", s.Now().Add(time.Second), "skip")
	s.Clock.Advance(time.Second)
	takesRuns(t, ws, "unaffected")
	advanceUntil(s, time.Second, "the notification", func() bool { return len(h.accepted()) > 0 })
	if told := fmt.Sprint(h.accepted()); !strings.Contains(told, "AccessDenied") || !hasTrouble(s, "offsite") || s.Metric("signalbox_offsite_failing") != 1 {
		t.Errorf("told %s; status %+v", told, statusOf(s))
	}

	bucket.Intercept(nil)
	s.Clock.Advance(9 * time.Minute)
	advanceUntil(s, 10*time.Second, "the restore test passes", func() bool {
		return s.Metric("signalbox_offsite_last_restore_test_timestamp_seconds") > 0 && !hasTrouble(s, "offsite")
	})

	s.Stop()
	must(t, os.RemoveAll(s.Config.BackupDir()))
	s.Config.Secret = config.Secrets{Secret: config.NewSecret(strings.Repeat("rotated!", 5)),
		PreviousSecrets: []config.Secret{config.NewSecret(secretIn(s, datadir.SecretFile))}}
	s.Restart()
	var d shape.Drill
	if s.Do("POST", "/backups/offsite/verify", nil, 200, &d); !d.OK || d.Agents != 1 || d.Attachments != 1 || d.SchemaVersion == 0 {
		t.Errorf("%+v", d)
	}
	for _, name := range bucket.Names("/databases/") {
		bucket.Remove(name)
	}
	if s.Do("POST", "/backups/offsite/verify", nil, 200, &d); d.OK || !hasTrouble(s, "offsite") {
		t.Errorf("without its database: %+v", d)
	}
	s.Stop()
	for text, want := range map[string]int{bucket.AccessKeyID: 0, bucket.SecretAccessKey: 0, secretIn(s, offsite.KeyFile): 1} {
		if found := append(testkit.FilesWith(t, s.Config.DataDir, text), testkit.FilesWith(t, logs, text)...); len(found) != want {
			t.Errorf("%s is in %v", text, found)
		}
	}
}

func TestReplacedServerStopsItsSchedulesAndRules(t *testing.T) {
	t.Parallel()
	bucket := s3test.Mock(t)
	s := appliancetest.Start(t, frozen(), configure(func(c *config.Config) {
		backedUpDaily(c)
		c.Offsite = bucket.Config()
	}))
	m := s.Mint("worker")
	s.Do("POST", takeOverPath, nil, 409, nil)
	addSchedule(s, "once", "clocked", s.Now().Add(time.Hour), "fire_one_missed")
	s.Do("POST", "/projects/default/rules", map[string]any{"name": "again", "trigger": "task_failed", "action": "retry"}, 201, nil)
	s.Stop()
	claimElsewhere(t, s)
	for _, task := range []string{"bucket-up", "bucket-down"} {
		s.Clock.Advance(time.Hour)
		s.Restart()
		failTasks(t, dial(t, s.With(m, retrier)), task, 1, s.Now())
		if !hasTrouble(s, "replaced") || s.Metric("signalbox_server_replaced") != 1 {
			t.Fatalf("%s: %+v", task, statusOf(s))
		}
		s.Stop()
		bucket.Intercept(refuseS3)
	}
	s.Clock.Advance(5 * time.Minute)
	s.Restart()
	settle(t, dial(t, s.With(m, retrier)))
	s.Do("POST", takeOverPath, nil, 503, nil)
	if n := s.Count(`SELECT (SELECT count(*) FROM fires) + (SELECT count(*) FROM commands)`); n > 0 || s.Faults.Queued("backup") > 0 {
		t.Fatalf("%d scheduled runs and commands, %d steps of a backup", n, s.Faults.Queued("backup"))
	}

	bucket.Intercept(nil)
	s.Do("POST", takeOverPath, nil, 200, nil)
	if !hasTrouble(s, "lost_changes") {
		t.Error("no review is due")
	}
	wantHeld(t, s, "rule_run again", "rule_run again", "scheduled_run once")
	decideHeld(t, s, heldPath+"run", 3)
	s.Eventually("the scheduled run and a retry", func() bool {
		return s.Count(`SELECT count(*) FROM fires`) == 1 && s.Count(`SELECT count(*) FROM commands WHERE action = 'retry_task'`) > 0
	})
	if n := s.Count(`SELECT count(*) FROM audit_log WHERE action = 'backup.taken_over'`); n != 1 || hasTrouble(s, "replaced") {
		t.Errorf("%d audit rows; %+v", n, statusOf(s))
	}
}

func TestRunningServerNoticesThatItWasReplaced(t *testing.T) {
	t.Parallel()
	bucket := s3test.Mock(t)
	s := appliancetest.Start(t, frozen(), configure(func(c *config.Config) { c.Offsite = bucket.Config() }))
	m, h := s.Mint("worker"), tellTroubles(t, s, "replaced")
	addSchedule(s, "buffered", "clocked", s.Now().Add(time.Second), "fire_all_missed")
	advanceUntil(s, time.Second, "a run that waits for an agent", func() bool { return s.Count(`SELECT count(*) FROM fires`) == 1 })
	claimElsewhere(t, s)
	advanceUntil(s, time.Second, "the notification", func() bool { return len(h.accepted()) > 0 })
	ws := dial(t, m.Config)
	settle(t, ws)
	if n := s.Count(`SELECT count(*) FROM commands`); n > 0 {
		t.Errorf("%d commands", n)
	}
	s.Do("POST", takeOverPath, nil, 200, nil)
	decideHeld(t, s, heldPath+"run", 1)
	takesRuns(t, ws, "buffered")
}

func TestReplacedServerStopsItsPoliciesAndPurges(t *testing.T) {
	t.Parallel()
	bucket := s3test.Mock(t)
	r := newArchiveRig(t)
	r.start()
	id, _ := r.givenUp(nil)
	r.restartWith(func() {
		r.endRetention()
		r.Config.Offsite = bucket.Config()
		must(t, os.WriteFile(filepath.Join(r.Config.DataDir, offsite.KeyFile), []byte(offsite.NewKey().Reveal()), 0o600))
		claimElsewhere(t, r.Server)
	})
	r.Eventually("the held purge", func() bool {
		_, body := r.Admin("GET", "/jobs/"+id+"/explain", nil)
		return strings.Contains(string(body), "this one removes no content")
	})
	r.Do("POST", "/archive/policies", map[string]any{"name": "keep", "rule": map[string]any{"source": r.nas.ID, "select": map[string]any{"all": true},
		"copies": 2, "on": []any{map[string]any{"daemon": r.vault.ID}}, "keep_free_bytes": 1}}, 201, nil)
	r.Do("POST", "/archive/policies/keep/enable", map[string]any{"revision": 1}, 200, nil)
	jobs := func() int { return r.Count(`SELECT count(*) FROM archive_jobs`) }
	before := jobs()
	r.nas.Put("content", "music/a", noise(2, 1000))
	r.resource(r.nas, "music")
	if len(trash(t, r.nas)) == 0 || jobs() != before || r.Count(`SELECT count(*) FROM archive_batch_items`) > 0 {
		t.Fatal("the trash was purged, or the policy has acted")
	}
	r.Do("POST", takeOverPath, nil, 200, nil)
	decideHeld(t, r.Server, "/archive/held/run", 1)
	r.await(id, "completed")
	r.Eventually("the policy's copy", func() bool { return jobs() > before })
}
