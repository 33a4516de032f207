package e2e

import (
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/config"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/agentclient"
)

const oneDay = 24 * time.Hour

// clockRig is a server that has run a one-off and a yearly schedule and pruned those runs. It has a new daily schedule, and an
// API key that expired a minute ago.
type clockRig struct {
	*appliancetest.Server
	t          *testing.T
	expiredKey string
}

func newClockRig(t *testing.T) *clockRig {
	r := &clockRig{t: t, Server: appliancetest.Start(t, appliancetest.WithFakeClock(time.Date(2027, 1, 4, 12, 0, 0, 0, time.UTC)),
		configure(func(c *config.Config) { c.Agent.EventRetentionDays, c.Schedules.FiresRetentionDays = 2, 2 }))}
	r.schedule("once", "clocked", "2027-01-04T13:00:00Z")
	r.schedule("yearly", "cron", "0 13 4 1 *")
	var key struct{ Token string }
	r.Do("POST", "/api-keys", fields{"name": "old", "role": "viewer", "expires_in_days": 40}, http.StatusCreated, &key)
	r.expiredKey = key.Token
	r.wantKey(http.StatusOK)
	for range 4 {
		r.Clock.Advance(10 * oneDay)
	}
	r.Clock.Advance(time.Minute)
	r.schedule("daily", "cron", "@daily")
	r.wantRuns("daily 0, once 1, yearly 1")
	r.wantCount("fires", 0)
	return r
}

func (r *clockRig) schedule(name, kind, expression string) {
	r.Do("POST", "/projects/default/schedules", fields{"name": name, "engine": "celery", "task_name": "t", "kind": kind,
		"expression": expression, "catch_up": "fire_all_missed"}, http.StatusCreated, nil)
}

// prunesAfter also lets the pauses between retention's transactions pass.
func (r *clockRig) prunesAfter(d time.Duration) {
	r.Clock.Advance(d)
	for range 10 {
		r.Clock.Advance(time.Second)
	}
}

func (r *clockRig) wantRuns(want string) {
	r.t.Helper()
	if got := r.Text(`SELECT group_concat(name || ' ' || total_runs, ', ' ORDER BY name) FROM schedules`); got != want {
		r.t.Errorf("runs: %s, want %s", got, want)
	}
}

func (r *clockRig) wantCount(rows string, want int) {
	r.t.Helper()
	if got := r.Count("SELECT count(*) FROM " + rows); got != want {
		r.t.Errorf("%d %s, want %d", got, rows, want)
	}
}

func (r *clockRig) wantKey(want int) {
	r.t.Helper()
	req, err := http.NewRequestWithContext(r.t.Context(), "GET", r.URL()+"/api/v1/projects", nil)
	must(r.t, err)
	req.Header.Set("Authorization", "Bearer "+r.expiredKey)
	resp, err := r.Client().Do(req)
	must(r.t, err)
	defer resp.Body.Close()
	if resp.StatusCode != want {
		r.t.Errorf("the API key gets %d, want %d", resp.StatusCode, want)
	}
}

// wantClockAlerts compares the entries of the overview that are about a clock or about pruning.
func wantClockAlerts(t *testing.T, s *appliancetest.Server, want ...string) {
	t.Helper()
	var list struct{ Items []shape.Concern }
	s.Do("GET", "/attention", nil, http.StatusOK, &list)
	var got []string
	for _, c := range list.Items {
		if strings.Contains(c.Key, "clock") || strings.Contains(c.Key, "pruning") {
			got = append(got, c.Key)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("alerts: %v, want %v", got, want)
	}
}

// report has a worker with the machine's clock run some tasks.
func (r *clockRig) report(worker string, tasks int) {
	var events []agentclient.Event
	for i := range tasks {
		for _, kind := range []string{"task.received", "task.started", "task.succeeded"} {
			events = append(events, agentclient.Event{ID: uuid.New(), Kind: kind, Engine: "celery", TaskID: worker + strconv.Itoa(i),
				OccurredAt: r.Now(), Data: "{}"})
		}
	}
	ws := dial(r.t, r.Mint(worker).Config)
	for range 2 { // as after a lost acknowledgement
		send(r.t, ws, batchID(), agentclient.AppendEventBatch(nil, events))
	}
	r.Disconnect(ws)
}

func TestAClockFarBehindRepeatsAndLosesNothing(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	for name, c := range map[string]struct {
		wrong time.Time
		off   time.Duration // 0: the server keeps running
		runs  string
	}{
		"a boot 200 days behind": {time.Date(2026, 7, 28, 0, 0, 0, 0, time.UTC), 3 * oneDay, "daily 4, later 1, once 1, yearly 1"},
		"a boot in 1970":         {time.Unix(20, 0), 3 * oneDay, "daily 4, later 1, once 1, yearly 1"},
		"a jump while running":   {time.Date(2026, 7, 28, 0, 0, 0, 0, time.UTC), 0, "daily 1, later 1, once 1, yearly 1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newClockRig(t)
			const times = `SELECT group_concat(json_array(created_at, decided_at, next_run_at)) FROM schedules WHERE name <> 'later'`
			before := r.Text(times)
			if c.off > 0 {
				r.Stop()
				r.Clock.Step(c.off)
			}
			behind := r.Now().Sub(c.wrong)
			r.Clock.Step(-behind)
			if c.off > 0 {
				r.Restart()
			}
			r.wantKey(http.StatusUnauthorized)
			r.report("fresh", 40)
			r.schedule("later", "cron", "@daily")
			for range 2 {
				r.Clock.Advance(12 * time.Hour)
				wantClockAlerts(t, r.Server, "trouble-clock_behind")
				r.Restart()
				r.wantKey(http.StatusUnauthorized)
			}
			r.wantRuns("daily 0, later 0, once 1, yearly 1")
			if after := r.Text(times); after != before {
				t.Errorf("stored times changed from %s to %s", before, after)
			}

			r.Clock.Step(behind)
			r.Clock.Advance(2 * time.Hour)
			wantClockAlerts(t, r.Server)
			r.wantRuns(c.runs)
			r.wantCount("schedule_misfires", 0)
			r.Restart()
			r.prunesAfter(21 * time.Hour)
			r.wantCount("tasks WHERE state = 'success'", 40)
			r.prunesAfter(2 * time.Hour)
			r.wantCount("tasks", 0)
		})
	}
}

func TestAClockFarBehindDeletesNothingByAge(t *testing.T) {
	t.Parallel()
	r := newClockRig(t)
	r.report("old", 1)
	room := r.Room("ops", r.RoomAgent("helper"))
	r.Clock.Step(time.Unix(20, 0).Sub(r.Now()))
	_, err := r.Say(room, "@helper hello")
	must(t, err)
	events := r.Count("SELECT count(*) FROM room_events_unrolled")
	r.prunesAfter(10 * oneDay)
	r.wantCount("tasks", 1)
	r.wantCount("room_events_unrolled", max(events, 1))
	r.Do("POST", "/pruning/resume", nil, http.StatusConflict, nil)
	wantClockAlerts(t, r.Server, "trouble-clock_behind")
}

func TestConfirmingAnEarlierDate(t *testing.T) {
	t.Parallel()
	r := newClockRig(t)
	r.Do("POST", "/daemon-invitations", fields{"name": "nas"}, http.StatusCreated, nil)
	r.Clock.Step(-200 * oneDay)
	r.Do("POST", "/pruning/resume", nil, http.StatusOK, nil)
	r.wantKey(http.StatusUnauthorized)
	r.wantCount("daemon_invitations WHERE expires_at > "+strconv.FormatInt(r.Now().Add(7*oneDay).UnixMicro(), 10), 0)
	r.Restart()
	wantClockAlerts(t, r.Server)
	r.Clock.Advance(oneDay)
	r.wantRuns("daily 1, once 1, yearly 1")

	r.Clock.Step(200 * oneDay) // the confirmation was a mistake
	r.Clock.Advance(time.Minute)
	r.wantRuns("daily 2, once 1, yearly 1")
}

func TestBackupsGoOnUnderAClockFarBehindAndNoneIsRemoved(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, appliancetest.WithFakeClock(time.Now()), configure(func(c *config.Config) {
		backedUpDaily(c)
		c.Backup.KeepDaily, c.Backup.KeepWeekly, c.Backup.KeepMonthly = 1, 0, 0
	}))
	wantAfterADay := func(want int) {
		t.Helper()
		s.Clock.Advance(oneDay + time.Hour)
		files, err := filepath.Glob(filepath.Join(s.Config.BackupDir(), "*.db"))
		if err != nil || len(files) != want {
			t.Errorf("backups: %v, %v; want %d", files, err, want)
		}
	}
	wantAfterADay(1)
	s.Clock.Step(-200 * oneDay)
	wantAfterADay(2)
	wantAfterADay(3)
	s.Clock.Step(200 * oneDay)
	wantAfterADay(1)
}

func TestUnitsStartAfterTheClockIsSetButDoNotNeedIt(t *testing.T) {
	for _, name := range []string{"signalbox", "signalbox-daemon", "signalbox-runner@"} {
		text, err := os.ReadFile("../../deploy/" + name + ".service")
		must(t, err)
		lines := regexp.MustCompile(`(?m)^\w+=.*time-.*sync.*`).FindAllString(string(text), -1)
		if len(lines) != 1 || !strings.HasPrefix(lines[0], "After=") {
			t.Errorf("%s: %q", name, lines)
		}
	}
}
