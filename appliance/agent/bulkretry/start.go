package bulkretry

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent/action"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/sliced"
	"signalbox/store"
	"signalbox/store/precondition"
)

// Sizes of the work: tasks read in one snapshot, tasks written in one transaction, tasks that a plan shows.
const (
	readSlice  = 1000
	writeSlice = 500
	planShown  = 20
)

// Plan is what a request would retry.
type Plan struct {
	Engine       string // "" when there is nothing to retry
	Count        int
	More         bool   // the filter matches more than max: the oldest are taken
	BeyondMax    int    // how many more, up to MaxTasks
	Tasks        []Task // the first 20
	MustConfirm  bool   // a start needs confirm_count
	RejectedKeys []string
	Skipped      retry.Skipped    // tasks that match too
	OpenEnds     retry.OpenEnds   // among Count
	Taken        retry.Counts     // Count, by earlier retries
	Workflows    retry.StepCounts // of Count
	Doubts       retry.Doubts     // of Count
	Until        time.Time        // tasks first heard of at or after it do not match
	WaitReason   string           // why nothing could be issued now; "": nothing keeps it

	// Only a dry run has these.
	Mismatch  TimeMismatch
	Arguments command.ArgumentOutlook
}

// Started is the answer to a request: the bulk retry, or for a dry run the plan alone.
type Started struct {
	BulkRetry BulkRetry
	Plan      Plan
	Replayed  bool // found under its idempotency key, not started
}

// Start resolves a request's filter to tasks and starts to retry them. A dry run writes nothing at all. It returns once the
// bulk retry is stored: its tasks are written in slices of 500, and with the last of them it appears as a whole; a crash
// before that leaves nothing that anybody sees, and Recover removes it.
//
// What is retried is what matches at the moment of the start, except the tasks that retry.Status skips or reserves.
//
// Errors: Forbidden below operator; Invalid naming filter or a part of it for a filter that matches nothing, for tasks of
// several engines and for task ids that are unknown or in another state (audited as command.bulk_retry.refused);
// NotFound for the agent named; Conflict for an engine that cannot retry by reference, for a confirm_count that is missing
// or differs ("count" in the details), for an idempotency key in use, and for tasks that another start took meanwhile.
func (s *Service) Start(ctx context.Context, p access.Principal, r Request) (Started, error) {
	if p.Role != access.Operator && p.Role != access.Admin {
		return Started{}, fault.New(fault.Forbidden, "bulk_retry needs the role operator")
	}
	if r.IdempotencyKey != nil && !r.DryRun {
		if found, ok, err := s.repeated(ctx, r); err != nil || ok {
			return found, err
		}
	}
	if r.until = r.Filter.Until; r.until.IsZero() {
		r.until = s.opts.Clock.Now().Truncate(time.Microsecond).Add(time.Microsecond)
	}
	target, err := s.named(ctx, r)
	if err != nil {
		return Started{}, err
	}
	found, err := s.resolve(ctx, r)
	tasks := found.tasks
	if err == nil {
		err = s.admit(found, target, r)
	}
	if err != nil {
		return Started{}, s.refused(ctx, p, r, err)
	}
	plan := Plan{Count: len(tasks), More: found.beyond > 0, BeyondMax: found.beyond,
		Tasks: tasks[:min(len(tasks), planShown)], MustConfirm: len(tasks) > s.opts.ConfirmAbove,
		RejectedKeys: r.RejectedKeys, Skipped: found.skipped, Taken: found.taken, Until: r.until}
	for _, t := range tasks {
		plan.OpenEnds.Add(t.Retries)
		plan.Doubts.Add(t.Terms, t.Retries, found.now)
		plan.Workflows.AddRetry(t.Terms, found.now)
	}
	if len(tasks) > 0 {
		plan.Engine = tasks[0].Engine
		plan.Doubts.Unseen, err = store.Get(ctx, s.st, func(tx store.Reader) (string, error) {
			return retry.UnseenWarning(tx, r.ProjectNo, plan.Engine)
		})
		if err != nil {
			return Started{}, err
		}
		b := BulkRetry{ProjectNo: r.ProjectNo, Engine: plan.Engine}
		if target != nil {
			b.AgentNo = target.No
		}
		if _, plan.WaitReason, err = s.targets(ctx, &b); err != nil {
			return Started{}, err
		}
	}
	if r.DryRun {
		if plan.Arguments, err = s.argumentOutlook(ctx, r, tasks); err != nil {
			return Started{}, err
		}
		plan.Mismatch, err = s.timeMismatch(ctx, r, tasks)
		return Started{Plan: plan}, err
	}
	if n := r.ConfirmCount; n != nil && *n != plan.Count || n == nil && plan.MustConfirm {
		why := fmt.Sprintf(": say so with confirm_count to retry them (needed above %d, agent.bulk_retry_confirm_above)", s.opts.ConfirmAbove)
		if n != nil {
			why = fmt.Sprintf(" now, not the %d that were confirmed (confirm_count): nothing is retried, count again", *n)
		}
		return Started{}, fault.New(fault.Conflict, "the filter matches %d tasks%s", plan.Count, why).
			With("error", "confirm_count_required").With("count", plan.Count)
	}
	b, replayed, err := s.write(ctx, p, r, found, target, plan.WaitReason)
	if err != nil {
		return Started{}, err
	}
	return Started{BulkRetry: b, Plan: plan, Replayed: replayed}, nil
}

func idsOf(tasks []Task) []string {
	ids := make([]string, len(tasks))
	for i := range tasks {
		ids[i] = tasks[i].TaskID
	}
	return ids
}

func (s *Service) argumentOutlook(ctx context.Context, r Request, tasks []Task) (o command.ArgumentOutlook, err error) {
	if len(tasks) == 0 {
		return o, nil
	}
	return store.Get(ctx, s.st, func(tx store.Reader) (command.ArgumentOutlook, error) {
		return command.OutlookOfArguments(tx, r.ProjectNo, tasks[0].Engine, idsOf(tasks), r.RecordedArguments)
	})
}

// repeated finds the bulk retry of an idempotency key.
func (s *Service) repeated(ctx context.Context, r Request) (found Started, ok bool, err error) {
	err = s.st.View(ctx, func(tx store.Reader) error {
		found.BulkRetry, ok, err = underKey(tx, r)
		return err
	})
	found.Replayed = ok
	return found, ok, err
}

func underKey(tx store.Reader, r Request) (b BulkRetry, ok bool, err error) {
	if r.IdempotencyKey == nil {
		return b, false, nil
	}
	cmd, err := command.ByKey(tx, r.ProjectNo, *r.IdempotencyKey)
	if err != nil {
		return b, false, store.NoRowIsZero(err)
	}
	b, err = bulkRetryOf(tx, cmd.No)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return b, false, err
	}
	if err != nil || !r.repeats(b.Request) {
		return b, false, fault.New(fault.Conflict, "idempotency_key already in use").With("command_id", cmd.ID.String())
	}
	b.Parent = cmd
	return b, true, nil
}

// named finds the agent that a request names; nil when it names none.
func (s *Service) named(ctx context.Context, r Request) (*command.Agent, error) {
	if r.AgentID == uuid.Nil {
		return nil, nil
	}
	a, err := store.Get(ctx, s.st, func(tx store.Reader) (command.Agent, error) {
		return command.SelectAgent(tx, r.ProjectNo, r.AgentID)
	})
	if fault.Is(err, fault.NotFound) || err == nil && a.RevokedAt != nil {
		return nil, fault.New(fault.NotFound, "agent not found")
	}
	return &a, err
}

// admit checks what the tasks have in common and the agent named.
func (s *Service) admit(found resolved, target *command.Agent, r Request) error {
	tasks := found.tasks
	if len(tasks) == 0 {
		switch {
		case r.DryRun:
			return nil
		case len(found.skipped) > 0:
			return fault.Field("filter", "matches no task but %s", found.skipped).
				With("left_out", found.skipped.Count()).With("skipped", found.skipped)
		}
		return fault.Field("filter", "matches no task")
	}
	var engines []string
	for _, t := range tasks {
		if !slices.Contains(engines, t.Engine) {
			engines = append(engines, t.Engine)
		}
	}
	if len(engines) > 1 {
		return fault.Field("filter.engine", "is required: tasks of %s and of %s match", engines[0], engines[1]).With("engines", engines)
	}
	return command.AdmitRetry(target, tasks[0].Engine)
}

// refused audits a request that was refused for its tasks, and returns why it was. A dry run leaves no trace.
func (s *Service) refused(ctx context.Context, p access.Principal, r Request, why error) error {
	field, _ := fault.Details(why)["field"].(string)
	if r.DryRun || !fault.Is(why, fault.Invalid) || field == "" {
		return why
	}
	ids, _ := fault.Details(why)["task_ids"].([]string)
	meta := map[string]any{"field": field, "reason": fault.Message(why), "task_ids": ids}
	if err := s.st.Update(ctx, "refuse bulk retry", func(tx *store.Tx) error {
		return s.commands.AuditRefusal(tx, p, r.ProjectNo, "command.bulk_retry.refused", "bulk", meta)
	}); err != nil {
		return err
	}
	return why
}

// write stores a bulk retry: its tasks in slices, its parent with the last of them.
func (s *Service) write(ctx context.Context, p access.Principal, r Request, chosen resolved, target *command.Agent, waits string) (
	b BulkRetry, replayed bool, err error) {
	tasks := chosen.tasks
	f := r.Filter
	f.Until = r.until
	b = BulkRetry{ProjectNo: r.ProjectNo, Engine: tasks[0].Engine, Filter: f.appendFilter(nil, false), Request: r.digest(r.skip()),
		Total: len(tasks), WaitReason: waits, RecordedArguments: r.RecordedArguments}
	if target != nil {
		b.AgentNo, b.AgentID = target.No, target.ID
	}
	no := int64(0)
	for at := 0; at < len(tasks); at += s.slice {
		slice := tasks[at:min(at+s.slice, len(tasks))]
		last := at+len(slice) == len(tasks)
		made := no
		var found BulkRetry
		err = s.st.Update(ctx, "write bulk retry", func(tx *store.Tx) (err error) {
			if replayed = false; last {
				if found, replayed, err = underKey(tx, r); err != nil || replayed {
					return err
				}
				if err := precondition.Check(ctx, tx); err != nil {
					return err
				}
			}
			if made = no; made == 0 {
				if made, err = insertBulkRetry(tx, b); err != nil {
					return err
				}
			}
			if err := insertBulkRetryTasks(tx, made, at+1, slice); err != nil || !last {
				return err
			}
			return s.open(tx, p, r, &b, made, chosen)
		})
		if err != nil || replayed {
			s.discard(ctx, no)
			return found, replayed, wrapStart(err)
		}
		no = made
	}
	s.changed()
	return b, false, nil
}

func wrapStart(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("start bulk retry: %w", err)
}

// open gives a bulk retry its parent.
func (s *Service) open(tx *store.Tx, p access.Principal, r Request, b *BulkRetry, no int64, chosen resolved) error {
	project, err := command.SelectProject(tx, r.ProjectNo)
	if err == nil && !project.Active {
		err = fault.New(fault.NotFound, "project not found")
	}
	if err != nil {
		return err
	}
	payload := map[string]any{"filter": b.Filter, "max": r.Max, "total": b.Total}
	if skip := r.skip(); skip != retry.SkipAll { // for the check before each child is sent
		payload[action.FieldSkipRetried], payload[action.FieldSkipUnconfirmed] = skip.Retried, skip.Unconfirmed
	}
	if r.Rebuild {
		payload[action.FieldRebuild] = true
	}
	if chosen.beyond > 0 {
		payload["beyond_max"] = chosen.beyond
	}
	cmd := command.Command{ID: uuid.New(), ProjectNo: r.ProjectNo, ProjectID: project.ID, Payload: command.JSON(payload), RetryEngine: b.Engine,
		IdempotencyKey: r.IdempotencyKey, TimeoutAt: tx.Now().Add(s.opts.ParentTimeout), Skipped: chosen.skipped}
	if cmd, err = s.commands.InsertParent(tx, p, cmd, r.RejectedKeys); err != nil {
		return err
	}
	taken, err := bulkRetryTaken(tx, no)
	if err == nil && taken > 0 {
		err = fault.New(fault.Conflict, "another bulk retry or a rule took %s of these meanwhile: nothing is started", human.Count(taken, "task")).
			With("error", "tasks_taken").With("count", taken)
	}
	if err != nil {
		return err
	}
	if err := openBulkRetry(tx, no, cmd.No); err != nil {
		return err
	}
	if err := setBulkRetryWait(tx, no, b.WaitReason); err != nil {
		return err
	}
	b.No, b.CommandNo, b.IsOpen, b.CreatedAt, b.Parent = no, cmd.No, true, tx.Now(), cmd
	return nil
}

// discard removes what was written of a bulk retry that did not come to be; what it leaves, Recover removes.
func (s *Service) discard(ctx context.Context, no int64) {
	if no == 0 {
		return
	}
	if err := s.remove(context.WithoutCancel(ctx), no); err != nil {
		s.opts.Trouble("discard bulk retry", err)
	}
}

func (s *Service) remove(ctx context.Context, no int64) error {
	_, err := sliced.Update(ctx, s.st, "remove bulk retry", s.slice, func(tx *store.Tx) (int, error) { return removeBulkRetry(tx, no, s.slice) })
	return err
}

// Recover removes, at start, what a run that was killed had begun to write. It is called before anything is served.
func (s *Service) Recover(ctx context.Context) (n int, err error) {
	for {
		staged, err := store.Get(ctx, s.st, func(tx store.Reader) ([]int64, error) { return bulkRetriesStaged(tx, readSlice) })
		if err != nil || len(staged) == 0 {
			return n, err
		}
		for _, no := range staged {
			if err := s.remove(ctx, no); err != nil {
				return n, err
			}
			n++
		}
	}
}
