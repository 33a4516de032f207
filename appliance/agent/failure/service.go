package failure

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
	"signalbox/store/precondition"
)

const (
	// MaxShown is how many failures of a group one Show returns at most.
	MaxShown = 500
	// maxArgumentChars is how much of its task's arguments a failure shows.
	maxArgumentChars = 200
	// pruneSlice is how many rows retention removes in one transaction.
	pruneSlice = 100
)

// ServiceOptions are the settings of a Service.
type ServiceOptions struct {
	// RetentionDays is how long failures are kept at most, as events are; a project may ask for less. It must be above zero.
	RetentionDays int
	Clock         clock.Clock // nil: the system's
}

// Service reads groups and sets their states. Safe for concurrent use.
type Service struct {
	st        store.Lane
	log       *audit.Log
	retention task.Retention
}

// NewService returns a Service on the store.
func NewService(st store.Lane, log *audit.Log, o ServiceOptions) *Service {
	if o.Clock == nil {
		o.Clock = clock.System()
	}
	return &Service{st: st, log: log, retention: task.Retention{Days: o.RetentionDays, Clock: o.Clock}}
}

// List returns a page of the project's groups, the last seen first; samples come without their traceback. Invalid for an
// unknown state.
func (s *Service) List(ctx context.Context, projectNo int64, f Filter, page agent.Page) (groups []Group, err error) {
	if f.State != "" && !slices.Contains(States(), f.State) {
		return nil, fault.Field("state", "must be one of %v", States())
	}
	err = s.st.View(ctx, func(tx store.Reader) (err error) {
		groups, err = failureGroups(tx, projectNo, f, page)
		for i := 0; i < len(groups) && err == nil; i++ {
			groups[i].InPeriod, err = failuresInPeriod(tx, &groups[i], f)
		}
		return err
	})
	return groups, err
}

// Cursor is the place of a group in List.
func Cursor(g *Group) agent.Cursor { return agent.Cursor{At: g.LastSeen, ID: g.ID} }

// Get returns a group of the project; NotFound when there is none.
func (s *Service) Get(ctx context.Context, projectNo int64, id uuid.UUID) (Group, error) {
	return store.Get(ctx, s.st, func(tx store.Reader) (Group, error) { return GroupByID(tx, projectNo, id) })
}

// Show returns a group with its latest failures, newest first: limit of them, at most MaxShown. NotFound when there is no
// such group. Only the times of period apply.
func (s *Service) Show(ctx context.Context, projectNo int64, id uuid.UUID, period Filter, limit int) (g Group, latest []Failure, err error) {
	err = s.st.View(ctx, func(tx store.Reader) (err error) {
		if g, err = GroupByID(tx, projectNo, id); err != nil {
			return err
		}
		if g.InPeriod, err = failuresInPeriod(tx, &g, period); err != nil {
			return err
		}
		latest, err = failuresOf(tx, g.No, period, min(limit, MaxShown))
		for i := 0; i < len(latest) && err == nil; i++ {
			latest[i].Retry, err = retry.Latest(tx, projectNo, latest[i].Engine, latest[i].TaskID)
		}
		return err
	})
	return g, latest, err
}

// Resolve returns the ids of the project's groups that start with the hex digits of prefix, at most 10; none for what is
// not a prefix.
func (s *Service) Resolve(ctx context.Context, projectNo int64, prefix string) ([]uuid.UUID, error) {
	return agent.ResolvePrefix(ctx, s.st, projectNo, prefix, failureGroupIDs)
}

// SetState sets what people think of a group, with an audit row, and returns the group. A group that has the state already
// is left alone. NotFound when there is no such group.
func (s *Service) SetState(ctx context.Context, who access.Principal, projectNo int64, id uuid.UUID, to State) (g Group, err error) {
	if !slices.Contains(States(), string(to)) {
		return Group{}, fault.Field("state", "must be one of %v", States())
	}
	err = s.st.Update(ctx, "set failure state", func(tx *store.Tx) (err error) {
		if err := precondition.Check(ctx, tx); err != nil {
			return err
		}
		if g, err = GroupByID(tx, projectNo, id); err != nil || g.State == to {
			return err
		}
		from := g.State
		g.State, g.StateBy, g.StateAt = to, who.Name, tx.Now()
		if err := setFailureState(tx, g.No, to, who.Name); err != nil {
			return err
		}
		return s.record(tx, who, &g, from)
	})
	if err != nil {
		return Group{}, err
	}
	return g, nil
}

// actions are the audit actions by the state they lead to.
var actions = map[State]string{Open: "failure.reopened", Resolved: "failure.resolved", Ignored: "failure.ignored"}

func (s *Service) record(tx *store.Tx, who access.Principal, g *Group, from State) error {
	meta, err := json.Marshal(map[string]any{"from": from, "engine": g.Engine, "task_name": g.TaskName, "exception_class": g.Class})
	if err != nil {
		return fault.Wrap(fault.Internal, err, "encode audit metadata")
	}
	target := g.ID.String()
	return s.log.Append(tx, who.Did(audit.Entry{ProjectNo: g.ProjectNo, Action: actions[g.State], TargetType: "failure",
		TargetID: &target, Metadata: meta}))
}

// Prune removes one slice of failures that are past the retention of events, and of groups that have none left and were
// last seen before it. Ignored groups stay: a failure that comes back is to find them. more tells that another call has
// work to do.
func (s *Service) Prune(ctx context.Context) (removed int, more bool, err error) {
	return s.retention.Prune(ctx, s.st, "prune failures", failuresExpired, func(tx *store.Tx, projectNo int64, cutoff time.Time) (int, bool, error) {
		removed, err := pruneFailures(tx, projectNo, cutoff, pruneSlice)
		if err != nil || removed == pruneSlice {
			return removed, true, err
		}
		groups, err := pruneFailureGroups(tx, projectNo, cutoff, pruneSlice)
		return removed + groups, groups == pruneSlice, err
	})
}

// GroupByID finds a group in the caller's transaction.
func GroupByID(tx store.Reader, projectNo int64, id uuid.UUID) (Group, error) {
	g, err := failureGroup(tx, projectNo, id)
	if fault.Is(err, fault.NotFound) {
		return Group{}, fault.New(fault.NotFound, "failure group not found")
	}
	return g, err
}
