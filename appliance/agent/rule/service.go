package rule

import (
	"context"
	"encoding/json"
	"maps"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/trend"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/wake"
	"signalbox/appliance/trigger"
	"signalbox/store"
)

// Message is what a rule has to say.
type Message struct {
	Project       access.Project // number, id and slug
	RuleID        uuid.UUID
	RuleName      string
	Title, Detail string
	FailureID     string // of the failure group that it is about; may be empty
}

// Teller is the way to people. Its methods run in the caller's transaction.
type Teller interface {
	// ChannelNames returns the names of a project's channels by their ids.
	ChannelNames(tx store.Reader, projectNo int64) (map[string]string, error)
	// MayRoute refuses somebody who may not have a rule send to these channels, given by id.
	MayRoute(tx store.Reader, who access.Principal, projectNo int64, channels []string) error
	// Tell queues a message for one channel. NotFound or Conflict when the channel takes none.
	Tell(tx *store.Tx, channel uuid.UUID, m Message) error
}

// Options are what a Service works with.
type Options struct {
	Store    store.Lane
	Commands *command.Commands
	Trends   *trend.Service
	Backlog  *task.Backlog // may be nil
	Teller   Teller
	Audit    *audit.Log
	Hub      *wake.Hub
	Clock    clock.Clock
	Trouble  func(op string, err error) // takes failures of the background work
	// Ended counts a run, after the commit.
	Ended func(project uuid.UUID, action, state string)
}

// Service keeps the rules of all projects and carries out their runs. Safe for concurrent use.
type Service struct {
	o     Options
	start time.Duration // by Clock.Elapsed
	// noticed is when WatchAgents, which alone uses it, first saw each outage that goes on.
	noticed map[outage]time.Duration
	// armed has at least the triggers that rules in force watch for. Only the store's writer changes it.
	armed atomic.Pointer[map[watched]bool]
}

type watched struct {
	projectNo int64
	trigger   string
}

// runsDue is woken when a run may be due before Run would look; rulesChanged, after a change of a rule.
type (
	runsDue      struct{}
	rulesChanged struct{}
)

// New reads what the rules watch for, and has the commands tell it of their ends. Run and WatchAgents do the work.
func New(ctx context.Context, o Options) (*Service, error) {
	s := &Service{o: o, start: o.Clock.Elapsed()}
	o.Commands.AddHook(s)
	o.Commands.OnCancel(s.withdrawRetries)
	s.noteDowntime(ctx, endDowntime)
	return s, o.Store.View(ctx, func(tx store.Reader) error {
		all, err := selectWatched(tx)
		s.armed.Store(&all)
		return err
	})
}

// Counts are of all projects.
type Counts struct {
	Stopped int // rules that are turned on, and that their circuit breaker has stopped
	Open    int // runs
}

// Counts returns the present ones.
func (s *Service) Counts(ctx context.Context) (n Counts, err error) {
	return store.Get(ctx, s.o.Store, selectCounts)
}

func (s *Service) watches(projectNo int64, trigger string) bool {
	return (*s.armed.Load())[watched{projectNo, trigger}]
}

// rearm follows a change of rules. What is new is watched for at once and what is gone only after the commit, so that no
// outcome of the COMMIT leaves a rule blind.
func (s *Service) rearm(tx *store.Tx) error {
	all, err := selectWatched(tx)
	if err != nil {
		return err
	}
	both := maps.Clone(*s.armed.Load())
	maps.Copy(both, all)
	s.armed.Store(&both)
	tx.AfterCommit(func() { s.armed.Store(&all) })
	tx.Hint(func() { s.o.Hub.Wake(rulesChanged{}) })
	return nil
}

func (s *Service) wakeRuns() { s.o.Hub.Wake(runsDue{}) }

// mayWatch decides whether somebody may read what the rule's trigger reports on.
func mayWatch(who access.Principal, r *Rule) error {
	t := trigger.Of(r.Trigger)
	if t.Global {
		return access.Authorize(who, t.Scope, false, access.Viewer, nil)
	}
	return access.Authorize(who, t.Scope, false, access.Viewer, &r.project.ID)
}

// mayAct decides whether somebody may do by hand all that the rule does.
func mayAct(who access.Principal, r *Rule) error {
	project := &r.project.ID
	err := mayWatch(who, r)
	if err == nil {
		err = access.Authorize(who, "commands", true, access.Operator, project)
	}
	if err == nil && len(r.Channels) > 0 {
		err = access.Authorize(who, "notifications", true, access.Operator, project)
	}
	return err
}

// maySave is mayAct for whoever stores the rule. Channels are asked only then: one that fails later must not stop the rule's action.
func (s *Service) maySave(tx store.Reader, who access.Principal, r *Rule) error {
	if err := mayAct(who, r); err != nil || len(r.Channels) == 0 {
		return err
	}
	return s.o.Teller.MayRoute(tx, who, r.project.No, r.Channels)
}

// audit writes a row about a rule.
func (s *Service) audit(tx *store.Tx, e audit.Entry, projectNo int64, id uuid.UUID, metadata map[string]any) (err error) {
	e.ProjectNo, e.TargetType, e.TargetID = projectNo, "automation_rule", new(id.String())
	if e.Metadata, err = json.Marshal(metadata); err != nil {
		return fault.Wrap(fault.Internal, err, "encode audit metadata of %s", e.Action)
	}
	return s.o.Audit.Append(tx, e)
}

// refused tells what somebody could have foreseen from trouble of the store.
func refused(err error) bool {
	return fault.Is(err, fault.Invalid) || fault.Is(err, fault.Conflict) || fault.Is(err, fault.NotFound) ||
		fault.Is(err, fault.Forbidden) || fault.Is(err, fault.Unauthenticated)
}
