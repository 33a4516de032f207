package e2e

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/config"
	"signalbox/appliance/held"
	"signalbox/appliance/ops/recovery"
	"signalbox/appliance/server"
	"signalbox/store"
	"signalbox/store/storetest"
	"signalbox/transport/agentwire"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/agentclient"
)

const heldPath = "/projects/default/held/"

func backUpServer(t *testing.T, s *appliancetest.Server) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "backup.db")
	s.Do("POST", "/backup", map[string]any{"path": file}, 200, nil)
	return file
}

func restoreFile(t *testing.T, s *appliancetest.Server, file string) {
	t.Helper()
	restoreCarrying(t, s, file)
}

func restoreCarrying(t *testing.T, s *appliancetest.Server, file string) (c recovery.Carryover) {
	t.Helper()
	_, err := store.Restore(context.Background(), file, s.DatabasePath(), s.Now(), c.Apply)
	must(t, err)
	return c
}

func restoreServer(t *testing.T, s *appliancetest.Server, file string) {
	t.Helper()
	s.Stop()
	restoreFile(t, s, file)
	s.Restart()
}

// wantHeld compares the held work, as sorted "kind name", and returns the ids by that text.
func wantHeld(t *testing.T, s *appliancetest.Server, want ...string) map[string]string {
	t.Helper()
	var all shape.Held
	s.Do("GET", "/held", nil, 200, &all)
	ids, got := map[string]string{}, []string{}
	for _, it := range all.Items {
		it.Name, _, _ = strings.Cut(it.Name, " state=") // the filter of a bulk retry ends with a time
		got = append(got, it.Kind+" "+it.Name)
		ids[it.Kind+" "+it.Name] = it.ID
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Fatalf("held: %q, want %q", got, want)
	}
	return ids
}

// wantForecast compares the kinds that restore lists for a backup, and those that are left after a rollback has stopped what it can.
func wantForecast(t *testing.T, file string, now time.Time, want, wantLeft string) {
	t.Helper()
	stopped := filepath.Join(t.TempDir(), "stopped.db")
	copyDatabase(t, file, stopped)
	var f held.Forecast
	kinds := func() string {
		must(t, store.ReadCopy(context.Background(), stopped, func(tx store.Reader) (err error) {
			f, err = held.ForecastOf(tx, now)
			return err
		}))
		var all []string
		for _, d := range f.Due {
			all = append(all, string(d.Kind))
		}
		return strings.Join(all, " ")
	}
	got := kinds()
	onDatabase(t, stopped, strings.Join(f.Stop, ";"))
	if left := kinds(); got != want || left != wantLeft {
		t.Errorf("the backup has %q due and %q after a rollback, want %q and %q", got, left, want, wantLeft)
	}
}

// onDatabase runs statements on a database that no server has open.
func onDatabase(t *testing.T, path, statements string) {
	t.Helper()
	db, err := sql.Open("sqlite", "file:"+path)
	must(t, err)
	_, err = db.Exec(statements)
	must(t, errors.Join(err, db.Close()))
}

func decideHeld(t *testing.T, s *appliancetest.Server, path string, want int, ids ...string) {
	t.Helper()
	var out shape.HeldDecided
	body := map[string]any{"all": true}
	if len(ids) > 0 {
		body = map[string]any{"ids": ids}
	}
	if s.Do("POST", path, body, 200, &out); out.Decided != want || len(out.Refused) > 0 {
		t.Fatalf("%s: %+v, want %d decided", path, out, want)
	}
}

func addSchedule(s *appliancetest.Server, name, kind string, expression any, catchUp string) {
	s.Do("POST", "/projects/default/schedules", map[string]any{"name": name, "engine": "celery", "kind": kind, "expression": expression,
		"task_name": "a.b", "catch_up": catchUp}, 201, nil)
}

// takesRuns has the worker take one scheduled run of each name, in any order, and nothing else.
func takesRuns(t *testing.T, ws *agentclient.WS, names ...string) {
	t.Helper()
	var got []agentclient.Command
	for range names {
		got = append(got, command(t, ws))
	}
	for _, name := range names {
		i := slices.IndexFunc(got, func(c agentclient.Command) bool {
			return strings.Contains(string(c.Parameters), `"schedule_name":"`+name+`"`)
		})
		if i < 0 {
			t.Fatalf("the worker was not given %s: %s", name, got[0].Parameters)
		}
		answer(t, ws, agentwire.TypeCommandResult, got[i].ID, agentclient.ResultPayload(true, "{}", ""))
	}
}

func TestRestoreHoldsScheduledRuns(t *testing.T) {
	t.Parallel()
	for name, back := range map[string]func(*testing.T, *appliancetest.Server, string){
		"restore":       restoreFile,
		"a copied file": func(t *testing.T, s *appliancetest.Server, file string) { copyDatabase(t, file, s.DatabasePath()) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := appliancetest.Start(t, frozen(), configure(func(c *config.Config) { c.Schedules.Grace = config.Duration(10 * time.Minute) }))
			m := s.Mint("worker")
			settle(t, dial(t, m.Config))
			due := s.Now().Add(time.Hour).UTC()
			addSchedule(s, "daily", "cron", fmt.Sprintf("%d %d * * *", due.Minute(), due.Hour()), "fire_one_missed")
			addSchedule(s, "once", "clocked", due, "skip")
			addSchedule(s, "later", "clocked", due.Add(2*time.Hour), "fire_one_missed")
			s.Stop()
			file := filepath.Join(t.TempDir(), "backup.db")
			copyDatabase(t, s.DatabasePath(), file)
			s.Clock.Advance(time.Hour)
			s.Restart()
			wantHeld(t, s) // downtime is no restore
			takesRuns(t, dial(t, s.With(m, nil)), "daily", "once")

			s.Stop()
			s.Clock.Advance(time.Hour)
			back(t, s, file)
			s.Restart()
			settle(t, dial(t, s.With(m, nil)))
			s.Stop()
			s.Clock.Advance(time.Hour)
			s.Restart()
			ws := dial(t, s.With(m, nil))
			takesRuns(t, ws, "later") // replay goes oldest first, so the other two would have come before it
			ids := wantHeld(t, s, "scheduled_run daily", "scheduled_run once")
			for path, want := range map[string]string{"/status": "2 items are held after a restore",
				"/projects/default/fires/" + ids["scheduled_run once"] + "/explain": `"waiting_for":"decision"`} {
				if _, body := s.Admin("GET", path, nil); !strings.Contains(string(body), want) {
					t.Errorf("%s lacks %s: %s", path, want, body)
				}
			}

			decideHeld(t, s, heldPath+"skip", 1, ids["scheduled_run daily"])
			decideHeld(t, s, heldPath+"run", 1)
			takesRuns(t, ws, "once")
			wantHeld(t, s)
			s.Do("POST", heldPath+"run", map[string]any{"ids": []string{ids["scheduled_run daily"]}}, 404, nil)
			if n := s.Count(`SELECT count(*) FROM commands`); n != 2 {
				t.Errorf("%d commands since the restore, want 2", n)
			}
			if got := s.Text(`SELECT group_concat(action || ' ' || user_id) FROM audit_log WHERE action LIKE 'held.%'`); got != "held.skipped local,held.run local" {
				t.Errorf("audit rows: %s", got)
			}
		})
	}
}

// A start that ends after any of its commits leaves the rest to the next one.
func TestRestoreHoldsAfterAnInterruptedStart(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	s := appliancetest.Start(t, frozen())
	addSchedule(s, "once", "clocked", s.Now().Add(time.Hour), "fire_one_missed")
	file := backUpServer(t, s)
	for commits, started := 0, false; !started; commits++ {
		s.Stop()
		s.Clock.Advance(time.Hour)
		restoreFile(t, s, file)
		seen := 0
		a, err := server.New(context.Background(), server.Options{Config: s.Config, Schema: storetest.Schema(t), Clock: s.Clock,
			Hooks: store.Hooks{BeforeCommit: func([]string) error {
				if seen++; seen > commits {
					return errors.New("killed")
				}
				return nil
			}}})
		if started = err == nil; started {
			_ = a.Close() // its last writes fail too
		}
		s.Restart()
		wantHeld(t, s, "scheduled_run once")
	}
}

func TestHeldWorkOutlastsDeadlinesAndRestores(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, frozen(), configure(func(c *config.Config) { c.Schedules.CircuitBreakerThreshold = 1 }))
	m := s.Mint("worker")
	addSchedule(s, "sent", "clocked", s.Now().Add(time.Second), "skip")
	s.Do("POST", "/projects/default/schedules", map[string]any{"name": "buffered", "engine": "rq", "kind": "clocked",
		"expression": s.Now().Add(time.Second), "task_name": "a.b", "catch_up": "fire_all_missed"}, 201, nil)
	ws := dial(t, m.Config)
	settle(t, ws)
	s.Clock.Advance(time.Second)
	command(t, ws)
	answered := s.Issue(m, "cancel-task", cancelFields("answered")).ID
	command(t, ws)
	restart := s.Issue(m, "restart-worker", restartFields()).ID
	command(t, ws)
	s.Eventually("both runs", func() bool { return s.Count(`SELECT count(*) FROM fires`) == 2 })
	all := []string{"command cancel_task", "command restart_worker", "command schedule.fire", "scheduled_run buffered"}

	restoreServer(t, s, backUpServer(t, s))
	wantHeld(t, s, all...)
	lp := openLP(t, s.With(m, nil))
	s.Clock.Advance(20 * time.Second) // a redelivery is due
	got := ended(t, poll(context.Background(), lp, 0, 10))
	wantCommands(t, got.commands, got.err)
	second := backUpServer(t, s)
	decideHeld(t, s, heldPath+"skip", 4)
	restoreServer(t, s, second)
	s.Stop()
	s.Clock.Advance(20 * 24 * time.Hour)
	s.Restart()

	ws = dial(t, s.With(m, nil))
	settle(t, ws)
	fresh := s.Issue(m, "cancel-task", cancelFields("fresh")).ID
	if c := command(t, ws); c.ID != fresh {
		t.Fatalf("the worker was given %s %s", c.Action, c.Parameters)
	}
	answer(t, ws, agentwire.TypeCommandResult, fresh, agentclient.ResultPayload(true, "{}", ""))
	ids := wantHeld(t, s, all...)
	answer(t, ws, agentwire.TypeCommandResult, answered, agentclient.ResultPayload(true, "{}", ""))
	wantHeld(t, s, all[1:]...)

	decideHeld(t, s, heldPath+"skip", 1, ids["command schedule.fire"])
	if n := s.Count(`SELECT count(*) FROM schedules WHERE NOT is_enabled`); n != 0 {
		t.Error("a skipped run has tripped the circuit breaker")
	}
	decideHeld(t, s, heldPath+"run", 1, restart)
	if c := command(t, ws); c.ID != restart {
		t.Errorf("the worker was given %s", c.Action)
	}
}

func TestRestoreHoldsRetries(t *testing.T) {
	t.Parallel()
	for verb, want := range map[string]int{"run": 5, "skip": 0} {
		t.Run(verb, func(t *testing.T) {
			t.Parallel()
			s := appliancetest.Start(t, frozen(), configure(func(c *config.Config) { c.Agent.BulkRetryMaxInFlight = 1 }))
			m, before := s.Mint("worker"), s.Now()
			ws := dial(t, s.With(m, retrier))
			failTasks(t, ws, "bulk", 3, before)
			s.Do("POST", bulkPath, map[string]any{"filter": map[string]any{"engine": "celery"}}, 202, nil)
			command(t, ws)
			s.Do("POST", "/projects/default/rules", map[string]any{"name": "again", "trigger": "task_failed", "action": "retry"}, 201, nil)
			failTasks(t, ws, "rule", 1, before)
			file := backUpServer(t, s)
			s.Stop()
			s.Clock.Advance(40 * time.Minute)
			wantForecast(t, file, s.Now(), "bulk_retry rule_run", "")
			restoreFile(t, s, file)
			s.Restart()

			ws = dial(t, s.With(m, retrier))
			failTasks(t, ws, "reported-again", 1, before)
			s.Stop()
			s.Clock.Advance(10 * time.Hour)
			s.Restart()
			ws = dial(t, s.With(m, retrier))
			settle(t, ws)
			ids := wantHeld(t, s, "bulk_retry celery", "rule_run again", "rule_run again")
			if n := s.Count(`SELECT count(*) FROM deliveries`); n != 1 {
				t.Fatalf("%d deliveries, want only that of the backup", n)
			}

			w := newWorker()
			go w.run(ws)
			decideHeld(t, s, heldPath+verb, 1, ids["bulk_retry celery"])
			s.Eventually("the end of the bulk retry", func() bool { return s.Count(`SELECT count(*) FROM bulk_retries WHERE is_open`) == 0 })
			decideHeld(t, s, heldPath+verb, 2)
			s.Eventually("the end of the retries", func() bool {
				return s.Count(`SELECT (SELECT count(*) FROM commands WHERE completed_at IS NULL) +
					(SELECT count(*) FROM automation_runs WHERE state = 'waiting')`) == 0
			})
			if n := s.Count(`SELECT count(*) FROM commands WHERE action = 'retry_task' AND status = 'completed'`); n != want {
				t.Errorf("%d tasks were retried, want %d", n, want)
			}
		})
	}
}

func TestHeldWorkNeedsPermissions(t *testing.T) {
	t.Parallel()
	r := newAccessRig(t, appliancetest.Start(t, frozen()))
	r.NewProject("other")
	addSchedule(r.Server, "once", "clocked", r.Now().Add(time.Hour), "skip")
	r.apiKey("commands", "local", `"role":"operator","scopes":["commands:write"]`)
	r.apiKey("viewer", "local", `"role":"viewer"`)
	file := backUpServer(t, r.Server)
	r.Stop()
	r.Clock.Advance(2 * time.Hour)
	restoreFile(t, r.Server, file)
	r.Restart()
	id := wantHeld(t, r.Server, "scheduled_run once")["scheduled_run once"]
	for caller, sees := range map[string]bool{"commands": false, "viewer": true} {
		if body := r.want(200, caller, "GET /api/v1/held"); strings.Contains(body, id) != sees {
			t.Errorf("%s reads %s", caller, body)
		}
		r.want(403, caller, "POST /api/v1"+heldPath+`run {"all":true}`)
	}
	r.want(404, "local", `POST /api/v1/projects/other/held/run {"ids":["`+id+`"]}`)
	r.want(404, "local", `POST /api/v1/archive/held/skip {"ids":["`+id+`"]}`)
	for _, body := range []string{`{}`, `{"ids":[]}`, `{"all":false}`, `{"ids":["x"]}`, `{"all":true,"ids":["` + id + `"]}`} {
		r.want(422, "local", "POST /api/v1"+heldPath+"skip "+body)
	}
	wantHeld(t, r.Server, "scheduled_run once")
}

func TestRestoreHoldsPurges(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	for _, verb := range []string{"run", "skip"} {
		t.Run(verb, func(t *testing.T) {
			t.Parallel()
			r := newArchiveRig(t)
			r.start()
			id, had := r.givenUp(nil)
			early := backUpServer(t, r.Server)
			wantForecast(t, early, time.Now().Add(2*time.Hour), "purge", "")
			r.restartWith(func() { restoreFile(t, r.Server, early) })
			wantHeld(t, r.Server) // it is not due yet
			r.restartWith(func() {
				r.endRetention()
				restoreFile(t, r.Server, early)
			})
			r.awaitHold(id)
			wantHeld(t, r.Server, "purge films")
			if len(trash(t, r.nas)) == 0 {
				t.Fatal("the trash was purged")
			}
			decideHeld(t, r.Server, "/archive/held/"+verb, 1, id)
			if verb == "run" {
				r.await(id, "completed")
			} else {
				r.await(id, "cancelled")
				sameListing(t, listing(t, r.nas.Path("content", "")), had)
			}
			if left := trash(t, r.nas); len(left) > 0 {
				t.Errorf("left in the trash: %v", left)
			}
			if n := r.Count(`SELECT count(*) FROM audit_log WHERE action LIKE 'held.%' AND target_id = ?`, id); n != 1 {
				t.Errorf("%d audit rows", n)
			}
		})
	}
}

// The backup knows nothing of the content, which the policy has evicted and a person has brought back since.
func TestRestoreHoldsEvictionsOfPolicies(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	r := newArchiveRig(t)
	r.start()
	const path = "/archive/policies/keep"
	r.Do("POST", "/archive/policies", map[string]any{"name": "keep", "rule": map[string]any{"source": r.nas.ID, "select": map[string]any{"all": true},
		"copies": 1, "on": []any{map[string]any{"daemon": r.vault.ID}}, "keep_free_bytes": 1, "give_up": map[string]any{}}}, 201, nil)
	r.Do("POST", path+"/enable", map[string]any{"revision": 1}, 200, nil)
	file := backUpServer(t, r.Server)
	wantForecast(t, file, time.Now(), "eviction", "")
	evicted := func() string {
		var jobs struct{ Items []archiveJob }
		r.Eventually("an eviction", func() bool {
			r.Do("GET", "/jobs", nil, 200, &jobs)
			return len(jobs.Items) > 0 && jobs.Items[0].Operation == "evict"
		})
		return r.awaitWait(jobs.Items[0].ID, "retention").ID
	}
	plans := func(want string) {
		t.Helper()
		r.Eventually("a plan that says "+want, func() bool {
			_, plan := r.Admin("GET", path+"/plan", nil)
			return strings.Contains(string(plan), want)
		})
	}
	r.nas.Put("content", "films/a", noise(1, 1000))
	had := listing(t, r.nas.Path("content", ""))
	r.resource(r.nas, "films")
	r.restores(evicted(), had)
	r.rest()
	r.resource(r.nas, "films")

	for _, verb := range []string{"skip", "run"} {
		r.restartWith(func() { restoreFile(t, r.Server, file) })
		plans("held after a restore")
		r.Eventually("the first inventory", func() bool { return r.Count(`SELECT count(restored_at) FROM archive_policies`) == 0 })
		wantHeld(t, r.Server, "eviction films")
		decideHeld(t, r.Server, "/archive/held/"+verb, 1)
		if verb == "skip" {
			plans("a user skipped its eviction")
			sameListing(t, listing(t, r.nas.Path("content", "")), had)
		}
	}
	evicted()
	if _, err := os.Stat(r.nas.Path("content", "films")); !os.IsNotExist(err) {
		t.Errorf("the source after the approved eviction: %v", err)
	}
}

func TestRestoreHoldsAnEvictionThatHadBegun(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	for _, verb := range []string{"run", "skip"} {
		t.Run(verb, func(t *testing.T) {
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
			r.restartWith(func() { restoreFile(t, r.Server, file) })
			reading.release()
			r.awaitHold(id)
			wantHeld(t, r.Server, "eviction films")
			decideHeld(t, r.Server, "/archive/held/"+verb, 1)
			if verb == "run" {
				r.awaitWait(id, "retention")
			} else {
				r.await(id, "cancelled")
				sameListing(t, listing(t, r.nas.Path("content", "")), had)
			}
			wantHeld(t, r.Server)
		})
	}
}

// awaitHold waits until the job has come to the step that a restore holds.
func (r *archiveRig) awaitHold(id string) {
	r.t.Helper()
	r.Eventually("the held step", func() bool {
		_, body := r.Admin("GET", "/jobs/"+id+"/explain", nil)
		return strings.Contains(string(body), "until a user runs or skips it")
	})
}
