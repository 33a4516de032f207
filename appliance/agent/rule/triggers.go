package rule

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/failure"
	"signalbox/appliance/agent/task/ingest"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/pattern"
	"signalbox/store"
)

// oldNews is the age at which a failure that an agent had buffered is left alone.
const oldNews = 24 * time.Hour

// OnFailures lets the rules see new failures of one project, with their groups, in the transaction that stores them. One that is
// told again goes only to the rules that have not seen it.
func (s *Service) OnFailures(tx *store.Tx, failures []ingest.FailedTask, groups []*failure.Group) error {
	projectNo := failures[0].ProjectNo
	if !s.watches(projectNo, TaskFailed) {
		return nil
	}
	rules, err := rulesInForce(tx, projectNo, TaskFailed)
	if err != nil {
		return err
	}
	var open []*firing
	for i := range rules {
		if rules[i].hours().Open(tx.Now()) {
			open = append(open, &firing{Service: s, tx: tx, rule: &rules[i]})
		}
	}
	for i := range failures {
		if tx.Now().Sub(failures[i].OccurredAt) < oldNews {
			if err := onFailure(tx, open, &failures[i], groups[i]); err != nil {
				return err
			}
		}
	}
	for _, x := range open {
		if err := x.close(); err != nil {
			return err
		}
	}
	return nil
}

func onFailure(tx *store.Tx, rules []*firing, event *ingest.FailedTask, g *failure.Group) error {
	f := failed{engine: event.Engine, taskID: event.TaskID, name: event.TaskName, class: g.Class, text: event.Exception,
		traceback: event.Traceback, ignored: g.State == failure.Ignored}
	if g.CatchAll() {
		f.class = failure.Identify(f.engine, f.name, f.text, event.Traceback).Class
	}
	read, retried := false, false
	for _, x := range rules {
		r := x.rule
		if !r.fitsKind(&f) || retried && r.Action == Retry {
			continue
		}
		if r.Action == RestartWorker && tx.Now().Sub(event.OccurredAt) > r.period()+time.Minute { // a minute for clocks that differ
			continue // it says nothing about the worker as it is now
		}
		if !read { // most agents name queue and worker in other events than the last
			t, err := selectTask(tx, event.ProjectNo, f.engine, f.taskID)
			if err != nil {
				return store.NoRowIsZero(err)
			}
			f.queue, f.worker, f.at, f.isStep, read = t.queue, t.worker, t.finishedAt, t.isStep, true
		}
		if !r.fits(&f) {
			continue
		}
		if event.Before != nil && r.hasSeen(f, event.Before) {
			retried = retried || r.Action == Retry
			continue
		}
		run := Run{Engine: f.engine, Subject: f.name, Reason: r.whyFailed(&f), agentNo: event.AgentNo}
		if !g.CatchAll() && f.name != "" { // the group of a nameless task goes away if the name still comes
			run.failureID = g.ID.String()
		}
		fires, err := true, error(nil)
		switch r.Action {
		case Retry: // the oldest rule that fits has the failure
			run.Target, run.failedAt, retried = f.taskID, f.at, true
		case RestartWorker:
			run.Target = f.worker
			fallthrough
		default:
			fires, err = x.see(f.engine, r.countedBy(&f), func(w *observation) bool { return w.failure(&r.Definition, tx.Now()) })
		}
		if err == nil && fires {
			err = x.fire(run)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// OnDepths lets the rules see the depths of a heartbeat, in the transaction that stores them.
func (s *Service) OnDepths(tx *store.Tx, projectNo, agentNo int64, depths []ingest.QueueDepth) error {
	if !s.watches(projectNo, QueueDeep) {
		return nil
	}
	rules, err := rulesInForce(tx, projectNo, QueueDeep)
	for i := 0; err == nil && i < len(rules); i++ {
		err = (&firing{Service: s, tx: tx, rule: &rules[i]}).onDepths(agentNo, depths)
	}
	return err
}

func (x *firing) onDepths(agentNo int64, depths []ingest.QueueDepth) error {
	r, now := x.rule, x.tx.Now()
	open := r.hours().Open(now)
	for _, q := range depths {
		fires, err := false, error(nil)
		switch {
		case !r.fitsQueue(q.Engine, q.Queue):
		case q.Depth <= int64(r.Depth):
			err = deleteWatch(x.tx, r.No, q.Engine, q.Queue)
		default:
			fires, err = x.see(q.Engine, q.Queue, func(w *observation) bool { return w.deep(&r.Definition, now, q.Depth, open) })
		}
		if fires && err == nil {
			err = x.fire(Run{Engine: q.Engine, Subject: q.Queue, Reason: r.whyDeep(q.Engine, q.Queue, q.Depth), agentNo: agentNo, depth: q.Depth})
		}
		if err != nil {
			return err
		}
	}
	return x.close()
}

// WatchAgents fires the rules about agents that stay away, once for each absence, until ctx ends.
func (s *Service) WatchAgents(ctx context.Context) error {
	offline, changed := s.o.Hub.Watch(agent.AgentsOffline{}), s.o.Hub.Watch(rulesChanged{})
	defer offline.Stop()
	defer changed.Stop()
	loop.Loop{Clock: s.o.Clock, Hint: offline.C(), OtherHint: changed.C(), Pause: time.Second, MaxPause: time.Minute,
		Turn:    func(ctx context.Context, _ bool) (time.Time, error) { return s.lookForAgents(ctx) },
		Trouble: func(err error) { s.o.Trouble("check for offline agents", err) },
	}.Run(ctx)
	s.noteDowntime(context.WithoutCancel(ctx), beginDowntime)
	return nil
}

// absence is an agent that a rule has not fired for yet.
type absence struct {
	rule  *Rule
	agent offlineAgent
}

func (s *Service) lookForAgents(ctx context.Context) (next time.Time, err error) {
	var projects []int64
	for w := range *s.armed.Load() {
		if w.trigger == AgentAway {
			projects = append(projects, w.projectNo)
		}
	}
	if len(projects) == 0 {
		return next, nil
	}
	var due []absence
	look := func(tx store.Reader) (err error) {
		due, next, err = s.absences(tx, projects)
		return err
	}
	if err := s.o.Store.View(ctx, look); err != nil || len(due) == 0 {
		return next, err
	}
	err = s.o.Store.Update(ctx, "fire for absent agents", func(tx *store.Tx) error {
		if err := look(tx); err != nil {
			return err
		}
		for _, a := range due {
			x := &firing{Service: s, tx: tx, rule: a.rule}
			if err := putWatch(tx, a.rule.No, "", a.agent.id.String(), observation{since: a.agent.since, lastAt: tx.Now()}); err != nil {
				return err
			}
			if err := x.fire(Run{Subject: a.agent.name, Reason: a.rule.whyAway(a.agent.name, a.agent.since)}); err != nil {
				return err
			}
			if err := x.close(); err != nil {
				return err
			}
		}
		return nil
	})
	return next, err
}

// absences returns those that are long enough, and when the next will be. After a start, agents get the whole time to come back.
func (s *Service) absences(tx store.Reader, projects []int64) (due []absence, next time.Time, err error) {
	now, noticed := tx.Now(), map[outage]time.Duration{}
	for _, projectNo := range projects {
		rules, err := rulesInForce(tx, projectNo, AgentAway)
		if err != nil {
			return nil, next, err
		}
		for i := range rules {
			r := &rules[i]
			agents, err := offlineAgents(tx, projectNo, r.No)
			if err != nil {
				return nil, next, err
			}
			for _, a := range agents {
				at := r.hours().NextOpen(clock.Later(s.offlineSince(a, noticed).Add(r.period()), now))
				switch {
				case !pattern.Matches(r.Agent, a.name):
				case !at.After(now):
					due = append(due, absence{r, a})
				case next.IsZero() || at.Before(next):
					next = at
				}
			}
		}
	}
	s.noticed = noticed
	return due, next, nil
}

// firing is one rule in one transaction.
type firing struct {
	*Service
	tx   *store.Tx
	rule *Rule

	spent   *int // of the hour's budget; nil: not counted yet
	beyond  int  // causes that found it spent
	example Run
}

// see changes what the rule has seen of a subject.
func (x *firing) see(engine, subject string, note func(*observation) bool) (fires bool, err error) {
	w, err := selectWatch(x.tx, x.rule.No, engine, subject)
	if err != nil {
		return false, err
	}
	fires = note(&w)
	return fires, putWatch(x.tx, x.rule.No, engine, subject, w)
}

// maxQueuedRetries is how many retries may wait beyond a rule's budget. Other actions do not wait, since they answer a state that passes.
const maxQueuedRetries = 1000

// fire stores a run, unless the budget has no room for it or the failure has one.
func (x *firing) fire(run Run) (err error) {
	if x.spent == nil {
		if err := x.followClock(x.tx); err != nil {
			return err
		}
		n, err := admittedSince(x.tx, x.rule.No, x.tx.Now().Add(-time.Hour))
		if err != nil {
			return err
		}
		if x.rule.Action == Retry {
			older, err := waitingBefore(x.tx, x.rule.No, x.tx.Now().Add(-time.Hour))
			if err != nil {
				return err
			}
			n += older - maxQueuedRetries
		}
		x.spent = &n
	}
	if *x.spent >= x.rule.BudgetPerHour {
		if x.beyond++; x.beyond == 1 {
			x.example = run
		}
		return nil
	}
	added, err := x.insert(&run)
	if added {
		*x.spent++
		x.tx.Hint(x.wakeRuns)
	}
	return err
}

func (x *firing) insert(run *Run) (added bool, err error) {
	run.ID = uuid.Must(uuid.NewV7())
	r, now := x.rule, x.tx.Now()
	run.ProjectNo, run.RuleNo, run.RuleName, run.Action = r.project.No, r.No, r.Name, r.Action
	run.State, run.CreatedAt, run.DueAt = Waiting, now, now
	return insertRun(x.tx, run)
}

// close notes the causes beyond the budget. A flood of them makes one run, one audit row and one message an hour.
func (x *firing) close() error {
	if x.beyond == 0 {
		return nil
	}
	run, found, err := runBeyondBudget(x.tx, x.rule.No, x.tx.Now().Add(-time.Hour))
	if err != nil {
		return err
	}
	if !found {
		run = Run{Engine: x.example.Engine, Subject: x.example.Subject, Reason: x.example.Reason}
		if _, err := x.insert(&run); err != nil {
			return err
		}
	}
	run.repeats += x.beyond
	run.Outcome = fmt.Sprintf("the budget of %d an hour was spent", x.rule.BudgetPerHour)
	if x.rule.Action == Retry {
		run.Outcome += ", and too many retries were waiting for it"
	}
	if run.repeats > 1 {
		run.Outcome += "; the same for " + human.Plural(run.repeats-1, "more cause", "more causes")
	}
	if found {
		return updateRun(x.tx, &run)
	}
	t := turn{x.Service, x.tx, x.rule, &run}
	if _, err := maker(x.tx, x.rule); err == nil {
		if _, _, err := t.tell("automation rule "+x.rule.Name+" has spent its budget", run.Outcome+" when "+run.Reason); err != nil {
			return err
		}
	}
	return t.end(Skipped, run.Outcome)
}
