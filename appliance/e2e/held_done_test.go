package e2e

import (
	"os"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
)

// wantInResponse checks the text of a response to the admin.
func wantInResponse(t *testing.T, s *appliancetest.Server, method, path string, want ...string) string {
	t.Helper()
	_, body := s.Admin(method, path, nil)
	for _, text := range want {
		if !strings.Contains(string(body), text) {
			t.Errorf("%s lacks %s: %s", path, text, body)
		}
	}
	return string(body)
}

func TestHeldJobLeavesTheListWhenItsDaemonHasDoneIt(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	for _, c := range []struct{ backup, then string }{
		{"retention", "purged"}, {"retention", "put back"}, {"verify", "purged"}, {"verify", "released"},
	} {
		t.Run(c.backup+", "+c.then, func(t *testing.T) {
			t.Parallel()
			r := newArchiveRig(t)
			r.start()
			r.nas.Put("content", "films/a", noise(1, 1000))
			had := listing(t, r.nas.Path("content", ""))
			copied := r.await(r.run("films", map[string]any{"policies": map[string]any{"keep_free_bytes": 1, "stage_methods": []string{"copy"}}}).ID, "completed")
			r.rest()
			preview := r.preview(r.evict(copied.ID, "films", nil))
			reading := r.vault.hold("verify: read")
			id := r.startJob(preview).ID
			reading.await()
			file := backUpServer(t, r.Server)
			reading.release()
			if r.awaitWait(id, "retention"); c.backup == "retention" {
				file = backUpServer(t, r.Server)
			}
			switch c.then {
			case "purged":
				r.restartWith(r.endRetention)
				r.hurry(id, "completed")
				r.rest()
			case "put back":
				r.restores(id, had)
				r.rest()
			}
			r.restartWith(func() {
				r.endRetention()
				restoreFile(t, r.Server, file)
			})
			r.await(id, "manual")
			r.Eventually("the source's report", func() bool {
				return r.Count(`SELECT count(*) FROM archive_participants p JOIN archive_jobs j USING (job_no)
					WHERE j.operation = 3 AND p.role = 1 AND (p.closed OR p.absent OR p.state = 60)`) == 1
			})
			if c.backup == "retention" {
				wantInResponse(t, r.Server, "GET", "/copies", `"state":"trash","cause":"ended_at_source"`)
			}
			wantHeld(t, r.Server)
			decideHeld(t, r.Server, "/archive/held/skip", 0)
			if c.then == "released" {
				r.restores(id, had)
			} else if text := wantInResponse(t, r.Server, "GET", "/jobs/"+id+"/explain", "restored the content or resolved"); strings.Contains(text, "The purge waits") {
				t.Error(text)
			}
		})
	}
}

func TestHeldPurgeIsSkippedAtADaemonThatCannotPutBack(t *testing.T) {
	t.Parallel()
	r := newArchiveRig(t)
	r.start()
	id, _ := r.givenUp(nil)
	file := backUpServer(t, r.Server)
	r.Stop()
	r.endRetention()
	restoreFile(t, r.Server, file)
	onDatabase(t, r.DatabasePath(), `DELETE FROM daemon_capabilities WHERE name = 'resource.restore'`)
	r.Restart() // on another port, so the daemons do not register again
	wantHeld(t, r.Server, "purge films")
	decideHeld(t, r.Server, "/archive/held/skip", 1)
	wantHeld(t, r.Server)
	r.await(id, "manual")
	if len(trash(t, r.nas)) == 0 {
		t.Error("the trash was purged")
	}
}

func TestHeldEvictionOfAPolicyIsListedWhileItsSourceIsThere(t *testing.T) {
	t.Parallel()
	r := newArchiveRig(t)
	r.start()
	r.nas.Put("content", "films/a", noise(1, 1000))
	r.resource(r.nas, "films")
	r.Do("POST", "/archive/policies", map[string]any{"name": "keep", "rule": map[string]any{"source": r.nas.ID, "select": map[string]any{"all": true},
		"copies": 1, "on": []any{map[string]any{"daemon": r.vault.ID}}, "keep_free_bytes": 1, "give_up": map[string]any{}}}, 201, nil)
	file := backUpServer(t, r.Server)
	onDatabase(t, file, `UPDATE archive_policies SET enabled = 1`)
	r.Stop()
	must(t, os.RemoveAll(r.nas.Path("content", "films")))
	restoreFile(t, r.Server, file)
	r.Restart()
	wantHeld(t, r.Server, "eviction films")
	listed := func(want string) {
		t.Helper()
		r.Eventually(want, func() bool {
			_, body := r.Admin("GET", "/held", nil)
			return strings.Contains(string(body), want)
		})
	}
	r.restartWith(func() {})
	listed(`"total":0`)
	r.Eventually("the first inventory", func() bool { return r.Count(`SELECT count(restored_at) FROM archive_policies`) == 0 })
	r.nas.Put("content", "films/a", noise(1, 1000))
	r.resource(r.nas, "films")
	r.restartWith(func() {})
	listed(`"total":1`)
}

func TestHeldWorkSaysWhatItIs(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, frozen())
	m := s.Mint("worker")
	ws := dial(t, s.With(m, retrier))
	failTasks(t, ws, "task", 1, s.Now())
	s.Issue(m, "cancel-task", cancelFields("task-0"))
	s.Do("POST", bulkPath, map[string]any{"filter": map[string]any{"engine": "celery", "queue": "mail"}, "skip_retried": false}, 202, nil)
	var once struct{ ID string }
	s.Do("POST", "/projects/default/schedules", map[string]any{"name": "once", "engine": "rq", "kind": "clocked",
		"expression": s.Now().Add(time.Hour), "task_name": "a.b"}, 201, &once)
	file := backUpServer(t, s)
	s.Stop()
	s.Clock.Advance(2 * time.Hour)
	restoreFile(t, s, file)
	s.Restart()
	wantInResponse(t, s, "GET", "/held", `mail.send celery:task-0`, `queue=mail`, `"backup_at":"`)
	wantInResponse(t, s, "GET", "/projects/default/fires", `"held":true`)
	wantInResponse(t, s, "GET", "/projects/default/schedules/"+once.ID+"/explain", "1 run held after a restore", `: 1 held.`)

	s.Stop()
	copyDatabase(t, s.DatabasePath(), file) // a plain copy does not say when it was made
	restoreFile(t, s, file)
	s.Restart()
	wantInResponse(t, s, "GET", "/held", `"backup_at":null`)
}

func TestDisablingAScheduleSaysThatASentRunMayStillRun(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, frozen())
	ws := dial(t, s.Mint("worker").Config)
	settle(t, ws)
	var made struct{ ID string }
	s.Do("POST", "/projects/default/schedules", map[string]any{"name": "p", "engine": "celery", "kind": "cron", "expression": "@yearly",
		"task_name": "a.b"}, 201, &made)
	path := "/projects/default/schedules/" + made.ID
	s.Do("POST", path+"/trigger", map[string]any{}, 200, nil)
	sent := command(t, ws)
	wantInResponse(t, s, "POST", path+"/disable?withdraw=true", `"sent_runs":1`, "sent to an agent already and may still run")
	wantInResponse(t, s, "GET", "/projects/default/fires", "may still run", `"sent":true`)
	wantInResponse(t, s, "GET", "/projects/default/commands/"+sent.ID, "may still run")
}
