package ingest

import (
	"bytes"
	"encoding/json"
	"slices"
	"time"

	"signalbox/appliance/agent/celeryevent"
	"signalbox/appliance/agent/engine"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

// EnableEvents is the command that goes with the Inspections.
const EnableEvents = "enable_events"

// Inspections are the questions that workers get on Celery's control channel. None is about the configuration, which holds secrets.
var Inspections = []string{"stats", "registered", "active_queues", "active"}

// newcomerAwaited is how long a new process is asked every second. It announces itself before it listens to the control channel.
const newcomerAwaited = 15 * time.Second

// RollCall is one round of the Inspections.
type RollCall struct {
	AskedAt time.Time
	Problem string // why the workers could not be asked; completes "the broker …"
	// Answers are by worker and question, with one for each process of that name. They hold tasks' arguments, and are never stored.
	Answers map[string]map[string][]json.RawMessage
}

// AskWorkers is woken when a roll call would bring news, as when Celery's events show a process that has not answered yet.
type AskWorkers struct{ ProjectNo int64 }

// Answered takes a roll call of the project's workers.
func (r *Router) Answered(projectNo int64, call *RollCall) { r.rollCalls.Store(projectNo, call) }

// workerAnswer is the latest complete answer of a worker's processes. Until there is one, nothing is known.
type workerAnswer struct {
	awaitedSince time.Time // when its newest process was first heard

	askedAt time.Time
	from    []*streamProcess
	active  map[string]bool // ids of tasks
	pool    string
	stored  workerSetup
}

// workerSetup is what is stored of an answer. It has nothing that changes with each task, so an answer without news writes nothing.
type workerSetup struct {
	queues, report string // JSON
	concurrency    int64
}

// weighAnswers takes in the latest roll call, if there is a new one.
func (s *Stream) weighAnswers() (steps []streamStep) {
	stored, isNew := s.r.rollCalls.LoadAndDelete(s.peer.ProjectNo)
	call, _ := stored.(*RollCall)
	if !isNew || call.AskedAt.Before(s.peer.SessionStartedAt) {
		return nil
	}
	for _, answers := range call.Answers {
		if slices.ContainsFunc(answers[EnableEvents], saysEventsWereOff) {
			s.unreportedAt = s.r.opts.Clock.Now()
		}
	}
	var mute int
	for _, w := range s.workers {
		steps = append(steps, s.weighAnswer(w, call)...)
		if w.answer.askedAt.IsZero() && len(w.heard()) > 0 && call.AskedAt.Sub(w.answer.awaitedSince) > time.Minute {
			mute++
		}
	}
	s.problems.asking = ""
	if call.Problem != "" {
		s.problems.asking = "workers cannot be asked: the broker " + call.Problem
	} else if mute > 0 {
		s.problems.asking = human.Plural(mute, "worker does", "workers do") + " not answer on the control channel: " +
			"that needs worker_enable_remote_control, and JSON in task_serializer and accept_content"
	}
	return steps
}

func saysEventsWereOff(answer json.RawMessage) bool {
	return bytes.Contains(answer, []byte(`"task events enabled"`))
}

func (s *Stream) weighAnswer(w *streamWorker, call *RollCall) []streamStep {
	answers, heard := call.Answers[w.name], w.heard()
	details := readAnswers(w.name, answers)
	if len(heard) == 0 || len(details) < len(heard) || call.AskedAt.Before(w.answer.awaitedSince) {
		return nil
	}
	a := &w.answer
	a.askedAt, a.from, a.active, a.pool = call.AskedAt, heard, map[string]bool{}, details[0].Report.Pool
	for _, d := range details {
		for id := range d.snapshot.Active {
			a.active[id] = true
		}
	}
	for _, p := range heard {
		p.noteUptime(details, call.AskedAt)
		p.sendsEvents = p.sendsEvents || len(answers[EnableEvents]) >= len(heard)
	}
	setup := setupOf(details)
	if setup == a.stored {
		return nil
	}
	a.stored = setup
	return []streamStep{{change: func(tx *store.Tx) error { return setWorkerSetup(tx, s.peer.ProjectNo, w.name, setup) }}}
}

// noteUptime reveals a restart during a gap, even under the same pid.
func (p *streamProcess) noteUptime(details []WorkerDetails, askedAt time.Time) {
	for _, d := range details {
		if d.snapshot.PID == p.pid {
			p.since = clock.Later(p.since, askedAt.Add(-d.snapshot.Uptime-connectsWithin))
		}
	}
}

// readAnswers gives each process's answers the form in which an agent reports them. It leaves out those that are incomplete.
func readAnswers(worker string, answers map[string][]json.RawMessage) (all []WorkerDetails) {
	for i := 0; !slices.ContainsFunc(Inspections, func(question string) bool { return len(answers[question]) <= i }); i++ {
		var process, workers jsonObject
		for _, question := range Inspections {
			process.raw(question, string(answers[question][i]))
		}
		workers.raw(worker, string(process.close()))
		if doc, err := celeryevent.ParseJSON(workers.close()); err == nil {
			all = readWorkerDetails(all, engine.Celery, doc.Root())
			doc.Release()
		}
	}
	return slices.DeleteFunc(all, func(d WorkerDetails) bool {
		return d.Report == nil || d.Queues == nil || d.snapshot == nil || d.snapshot.Active == nil
	})
}

// PoolSize reads a worker's answer to stats; 0 if it does not say.
func PoolSize(stats []byte) int64 {
	doc, err := celeryevent.ParseJSON(stats)
	if err != nil {
		return 0
	}
	defer doc.Release()
	return optional.Value(poolSize(doc.Root().Get("pool")))
}

func setupOf(details []WorkerDetails) (setup workerSetup) {
	queues := []string{}
	for _, d := range details {
		queues = append(queues, d.Queues...)
		if d.Concurrency != nil {
			setup.concurrency += *d.Concurrency
		}
	}
	slices.Sort(queues)
	r := details[0].Report
	report := task.WorkerReport{Pool: r.Pool, Autoscales: r.Autoscales, RateLimited: r.RateLimited, HasModule: r.HasModule,
		SoftTimeLimit: r.SoftTimeLimit, TimeLimit: r.TimeLimit}
	setup.queues, _ = store.JSONText(slices.Compact(queues)) // strings and numbers cannot fail
	setup.report, _ = store.JSONText(report)
	return setup
}

// Roster sums up a subscription's workers for those outside it.
type Roster struct {
	Heard     map[string]int // how many processes of each name can be expected to answer
	Connected map[string]int // those, and the silent ones that are still connected

	heardAt      time.Time // any of them
	unreportedAt time.Time // when one may last have run a task without its events
}

// publishRoster also wakes the one who asks, for a new process.
func (s *Stream) publishRoster(now time.Time) {
	roster := Roster{Heard: map[string]int{}, Connected: map[string]int{}}
	hasNewcomer := false
	for _, w := range s.workers {
		for _, p := range w.processes {
			roster.heardAt = clock.Later(roster.heardAt, p.heardAt)
			if p.eventsOff() {
				s.unreportedAt = clock.Later(s.unreportedAt, p.heardAt)
			}
			if p.isConnected() {
				roster.Connected[w.name]++
			}
			if p.end == "" {
				roster.Heard[w.name]++
				hasNewcomer = hasNewcomer || w.answer.askedAt.IsZero() && now.Sub(w.answer.awaitedSince) < newcomerAwaited
			}
		}
	}
	roster.unreportedAt = s.unreportedAt
	s.r.rosters.Store(s.peer.ProjectNo, roster)
	if hasNewcomer {
		s.r.hub.Wake(AskWorkers{s.peer.ProjectNo})
	}
}

// RosterOf is as of the last second in which the server was listening.
func (r *Router) RosterOf(projectNo int64) Roster {
	stored, _ := r.rosters.Load(projectNo)
	roster, _ := stored.(Roster)
	return roster
}

// UnreportedAt implements watch.Listener.
func (r *Router) UnreportedAt(projectNo int64) time.Time { return r.RosterOf(projectNo).unreportedAt }

// HearsWorkers reports whether an event of a worker has just come through the project's broker.
func (r *Router) HearsWorkers(projectNo int64) bool {
	return r.opts.Clock.Now().Sub(r.RosterOf(projectNo).heardAt).Abs() < task.MinSilence
}
