package sample

import (
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/shop"
)

// TaskID is the id of one of the tasks. The others are random.
const TaskID = "7c1f0b52-93ad-4e06-8a41-d2f5c8b9e310"

// FillTasks puts in the agents with their workers and tasks, failures, schedules, commands and notifications.
func (s *Shop) FillTasks() {
	s.t.Helper()
	s.Call("PATCH", project, object{"name": s.name("Shop"), "description": s.name("Orders, billing and mail")}, nil)
	s.create("/projects", object{"slug": "staging", "name": s.name("Staging"), "environment": "staging"})
	s.create("/api-keys", object{"name": s.name("Wall display"), "role": "viewer",
		"scopes": []string{"home:read", "projects:read", "tasks:read", "workers:read", "queues:read", "public-rooms:read"}})
	s.notifications()
	s.automation()

	end := s.now()
	if s.clock != nil {
		end = time.Now().UTC()
	}
	s.web = s.connect("web-1", "celery", s.health)
	away := s.connect("reports-1", "rq", func() object { return object{"rq.broker_type": "redis"} })
	exported := s.run(shop.Export, end.Add(-day-time.Minute))
	stuck := s.failing(shop.Export, shop.TooSlow, end.Add(-day-2*time.Hour))
	exported.ID, exported.Engine, stuck.Engine = TaskID, "rq", "rq"
	away.report(append(stuck.Events(), exported.Events()...))
	away.leave()
	s.await(project+"/agents/"+away.id, `"state":"offline"`)

	hourly := s.schedule("sync-stock", "celery", "stock.sync", "0 * * * *")
	nightly := s.schedule("nightly-report", "rq", shop.Export.Name, "30 1 * * *")
	s.Call("POST", s.schedule("newsletter", "celery", "mail.send_newsletter", "0 9 * * 1")+"/disable", nil, nil)
	s.playDay(end, hourly)
	s.Call("POST", hourly+"/trigger", object{}, nil)
	s.Call("POST", nightly+"/trigger", object{}, nil)
	s.lastMinutes()
	s.triage()

	s.create(project+"/bulk-retry-requests", object{"filter": object{"engine": "rq"}})

	// The server keeps a command for an agent that is away, and says so with 503.
	status, answer := s.request("POST", project+"/commands/retry-task",
		object{"agent_id": away.id, "engine": "rq", "task_id": exported.ID, "again": true, "timeout_seconds": 6 * 3600})
	if status != http.StatusServiceUnavailable && status != http.StatusAccepted {
		s.t.Fatalf("the command that is to wait: answered %d: %s", status, answer)
	}
}

// Report has the agent tell of tasks of the name that have just got as far as the state: started, success or failure.
func (s *Shop) Report(name, state string, ids ...string) {
	s.t.Helper()
	var events []shop.Event
	for _, id := range ids {
		r := s.failing(defaultTask(name, 1, time.Millisecond), shop.Refused, s.now())
		r.ID = id
		if state != "failure" {
			r.Raised = nil
		}
		events = append(events, r.Events()...)
		if state == "started" {
			events = events[:len(events)-1]
		}
	}
	s.web.report(events)
}

// bustle is how busy the shop is, from 0 at night to 1 in the afternoon.
func bustle(at time.Time) float64 {
	hour := float64(at.Hour()) + float64(at.Minute())/60
	return (1 - math.Cos((hour-3)/24*2*math.Pi)) / 2
}

// health is what a heartbeat tells of queues and workers.
func (s *Shop) health() object {
	now := s.now()
	depths := map[string]int{s.text(shop.Reindex.Queue): 1}
	for i, t := range shop.Served {
		swell := 1 + math.Sin(float64(now.Unix())/float64(1500+400*i))/4
		depths[s.text(t.Queue)] = int(bustle(now) * swell * float64(i*i*6+8))
	}
	workers := shop.Fleet()
	for i := range workers {
		w := &workers[i]
		w.Name, w.Active = s.text(w.Name), i/2
		for n, queue := range w.Queues {
			w.Queues[n] = s.text(queue)
		}
	}
	return shop.Health(depths, workers)
}

// schedule returns the path of a new schedule.
func (s *Shop) schedule(name, engine, task, cron string) string {
	s.t.Helper()
	return project + "/schedules/" + s.create(project+"/schedules", object{"name": s.name(name), "engine": engine, "kind": "cron",
		"expression": cron, "timezone": "Europe/Berlin", "task_name": s.name(task), "kwargs": object{"warehouse": s.text("north")}})
}

// mishaps are the day's failures, oldest first. The groups that stay open failed moments ago, because the random successes
// after an older failure amount to a recovery at some hours of the day.
func (s *Shop) mishaps(end time.Time) (runs []shop.Run) {
	deadlockAge := 17 * time.Hour
	if s.clock != nil {
		deadlockAge = 2 * time.Hour // a clock that passes the backoff would let the rule retry them before triage does
	}
	for _, m := range []struct {
		task        shop.Task
		raised      shop.Exception
		times       int
		last, apart time.Duration
	}{
		{shop.Charge, shop.Refused, 37, 2 * time.Minute, 220 * time.Second},
		{shop.SendReceipt, shop.NoAddress, 6, time.Minute, 190 * time.Minute},
		{shop.Thumbnail, shop.BadImage, 4, 3 * time.Hour, 5 * time.Hour},
		{shop.Reserve, shop.Deadlock, 3, deadlockAge, time.Minute},
	} {
		for i := range m.times {
			runs = append(runs, s.failing(m.task, m.raised, end.Add(-m.last-time.Duration(i)*m.apart)))
		}
	}
	slices.SortFunc(runs, func(a, b shop.Run) int { return a.At.Compare(b.At) })
	return runs
}

// playDay reports the day's tasks step by step. With a clock, which is for pictures, the shop is busier and the steps are shorter.
func (s *Shop) playDay(end time.Time, hourly string) {
	s.t.Helper()
	step, least, most := time.Hour, 1, 8.0
	if s.clock != nil {
		step, least, most = 5*time.Minute, 12, 30
	}
	mishaps := s.mishaps(end)
	shift := untilTimeOfDay(end) // the same busy hours also for the real binary, whose clock cannot be set
	for from := end.Add(-day); from.Before(end); {
		to := from.Truncate(step).Add(step)
		to = clock.Earlier(to, end)
		var events []shop.Event
		for range least + int(most*bustle(to.Add(shift))*(0.5+s.random.Float64())) {
			at := from.Add(time.Duration(s.random.Int64N(int64(to.Sub(from)))) - 30*time.Second)
			events = append(events, s.run(shop.Everyday[s.random.IntN(len(shop.Everyday))], at).Events()...)
		}
		for ; len(mishaps) > 0 && mishaps[0].At.Before(to); mishaps = mishaps[1:] {
			events = append(events, mishaps[0].Events()...)
		}
		s.jumpTo(to)
		s.web.report(events)
		if s.clock != nil && to.Equal(to.Truncate(time.Hour)) {
			s.await(hourly+"/fires?limit=1", `"finished_at":"`+to.Format("2006-01-02T15"))
		}
		from = to
	}
	s.jumpTo(time.Now())
}

func (s *Shop) jumpTo(at time.Time) {
	if s.clock != nil {
		s.clock.By(max(at.Sub(s.clock.Now()), 0))
	}
}

// lastMinutes reports a tree of tasks, one that runs and one that no worker takes.
func (s *Shop) lastMinutes() {
	s.t.Helper()
	now := s.now()
	tree := []shop.Run{s.run(shop.Checkout, now.Add(-20*time.Second))}
	for i, t := range []shop.Task{shop.Reserve, shop.Charge, shop.SendReceipt} {
		r := s.run(t, now.Add(time.Duration(4*i-18)*time.Second))
		r.Parent, r.Root = tree[i/2*2].ID, tree[0].ID
		tree = append(tree, r)
	}
	events := slices.Concat(s.run(shop.Reindex, now.Add(-9*time.Minute)).Events()[:1], s.run(shop.Thumbnail, now.Add(-2*time.Second)).Events()[:2])
	for _, r := range tree {
		events = append(events, r.Events()...)
	}
	s.web.report(events)
	if !s.hostile {
		return
	}
	huge := s.failing(shop.Checkout, shop.Exception{Class: "RecursionError", Message: "maximum recursion depth exceeded"}, now)
	huge.ID = s.text("id")
	huge.Raised.Frames = strings.Repeat("\n  File shop.py, line 1, in "+strings.Repeat("again", 194), 990) // a frame holds 1 MiB
	for i := range 50 {
		huge.Kwargs[s.name(fmt.Sprint(i))] = s.text("")
	}
	for _, event := range huge.Events() {
		s.web.report([]shop.Event{event})
	}
}

// triage does what an operator would have done by now: one failure is retried and resolved, one is ignored.
func (s *Shop) triage() {
	s.t.Helper()
	retry := s.create(project+"/bulk-retry-requests", object{"filter": object{"engine": "celery", "name": s.text(shop.Reserve.Name)}})
	s.await(project+"/bulk-retry-requests/"+retry, `"status":"completed"`)
	var groups shape.Page[shape.Failure]
	s.Call("GET", project+"/failures", nil, &groups)
	for _, g := range groups.Items {
		switch {
		case strings.HasPrefix(g.TaskName, shop.Reserve.Name):
			s.Call("POST", project+"/failures/"+g.ID+"/resolve", nil, nil)
		case strings.HasPrefix(g.TaskName, shop.Thumbnail.Name):
			s.Call("POST", project+"/failures/"+g.ID+"/ignore", nil, nil)
		}
	}
}

// notifications sets up two webhooks at a receiver in this process. One of them refuses what it gets.
func (s *Shop) notifications() {
	s.t.Helper()
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/pager" {
			http.Error(w, s.text("unknown routing key"), http.StatusBadRequest)
		}
	}))
	s.t.Cleanup(receiver.Close)
	const channels = project + "/notifications/channels"
	for _, c := range []struct{ channel, rule, trigger string }{
		{"team-chat", "Failed tasks", "task_failed"},
		{"pager", "Schedules that cannot run", "fire_buffered"},
	} {
		id := s.create(channels, object{"name": s.name(c.channel), "kind": "webhook", "settings": object{"url": receiver.URL + "/" + c.channel}})
		s.create(project+"/notifications/rules", object{"name": s.name(c.rule), "trigger": c.trigger, "channels": []string{id}, "group_seconds": 3600})
		s.Call("POST", channels+"/"+id+"/test", nil, nil)
	}
}

// automation makes three rules. The retries wait for hours, so that no command is issued while a test looks.
func (s *Shop) automation() {
	s.t.Helper()
	chat := []string{s.name("team-chat")}
	s.create(project+"/rules", object{"name": s.name("Deadlocks"), "trigger": "task_failed", "exception": "*Operational*", "action": "retry",
		"backoff": "6h", "channels": chat})
	s.create(project+"/rules", object{"name": s.name("Mail backlog"), "trigger": "queue_deep", "queue": "*mail*", "depth": 500,
		"action": "grow_pool", "ceiling": 12, "is_enabled": false})
	s.create(project+"/rules", object{"name": s.name("Missing addresses"), "trigger": "task_failed", "exception": "*KeyError*", "action": "tell",
		"channels": chat})
}
