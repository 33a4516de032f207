package schedule

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/truncate"
	"signalbox/store"
)

// An agent with a scheduler adapter reports all its schedules in a snapshot: frames of rows, then a terminal frame, each an event
// (agents G.7). The rows become read-only schedules. A record that a user has made of the same schedule takes precedence.

// MaxReported is how many schedules of one snapshot are kept.
const MaxReported = 5000

// snapshotFrame is the data of a schedule.snapshot event.
type snapshotFrame struct {
	Frame struct {
		Session    string        `json:"epoch_uuid"`
		Scheduler  string        `json:"owner"`
		SnapshotID string        `json:"snapshot_id"`
		Kind       string        `json:"frame_kind"`
		RowCount   int           `json:"row_count"`
		Rows       []reportedRow `json:"schedules"`
	} `json:"external_snapshot_frame"`
}

type reportedRow struct {
	Key        string          `json:"source_key"`
	Name       string          `json:"name"`
	Engine     string          `json:"engine"`
	TaskName   string          `json:"task_name"`
	Kind       Kind            `json:"kind"`
	Expression string          `json:"expression"`
	Timezone   string          `json:"timezone"`
	Queue      string          `json:"queue"`
	Args       json.RawMessage `json:"args"`
	Kwargs     json.RawMessage `json:"kwargs"`
	IsEnabled  bool            `json:"is_enabled"`
	NextRunAt  *time.Time      `json:"next_run_at"` // only APScheduler has it
	Source     string          `json:"source"`
}

// schedule translates a row. Arguments that a schedule cannot hold are left out, so that it is listed all the same.
func (r *reportedRow) schedule(scheduler string) Schedule {
	s := (&Definition{Scheduler: scheduler, IsEnabled: &r.IsEnabled, Spec: Spec{Name: r.Name, Engine: r.Engine, Kind: r.Kind,
		Expression: cmp.Or(r.Expression, "unknown"), Timezone: r.Timezone, TaskName: r.TaskName, Queue: optional.Of(r.Queue), Args: r.Args,
		Kwargs: r.Kwargs, CatchUp: Skip, ExternalID: optional.Of(r.Key), Source: cmp.Or(r.Source, "agent")}}).schedule()
	if s.checkArguments() != nil {
		s.Args, s.Kwargs = []byte("[]"), []byte("{}")
	}
	return s
}

// OnSnapshot follows a new schedule.snapshot event in the transaction that stores it. It returns the store's errors only.
func (s *Schedules) OnSnapshot(tx *store.Tx, from agent.Peer, occurredAt time.Time, data string) error {
	var last snapshotFrame
	if json.Unmarshal([]byte(data), &last) != nil {
		return nil
	}
	if last.Frame.Kind == "" {
		// The protocol's scheduler_upgrade_required would end the agent's session, and with it the monitoring of its tasks.
		s.leftOut(tx, "unknown", fmt.Errorf("agent %s reports schedules in an outdated format; upgrade its scheduler adapter", from.AgentID))
	}
	if last.Frame.Kind != "terminal" {
		return nil
	}
	end := &last.Frame
	parts, err := takeSnapshotRows(tx, from, occurredAt, end.SnapshotID)
	// Each connection begins with a fresh snapshot, so one that was buffered during an earlier connection is outdated.
	if err != nil || end.Session != from.Session || end.Scheduler == Own {
		return err
	}
	var rows []reportedRow
	for _, text := range parts {
		var part snapshotFrame
		if json.Unmarshal([]byte(text), &part) == nil {
			rows = append(rows, part.Frame.Rows...)
		}
	}
	if len(rows) != end.RowCount { // what is missing would be taken for deleted
		s.leftOut(tx, end.Scheduler, fmt.Errorf("only %d of its %d schedules could be read, so none was changed", len(rows), end.RowCount))
		return nil
	}
	if len(rows) > MaxReported {
		s.leftOut(tx, end.Scheduler, fmt.Errorf("only the first %d of its %d schedules are listed", MaxReported, len(rows)))
		rows = rows[:MaxReported]
	}
	return s.applyReport(tx, from, end.Scheduler, rows)
}

func (s *Schedules) leftOut(tx *store.Tx, scheduler string, why error) {
	tx.AfterCommit(func() { s.opts.LeftOut(truncate.Runes(scheduler, maxAdapter), why) })
}

// applyReport makes the reported schedules of one scheduler what a process of the agent says.
func (s *Schedules) applyReport(tx *store.Tx, from agent.Peer, scheduler string, rows []reportedRow) error {
	if ok, err := schedulerAllowed(tx, from.ProjectNo, scheduler); err != nil || !ok {
		return err
	}
	stored, err := listSchedules(tx, from.ProjectNo, Filter{Scheduler: scheduler}, Page{Limit: -1})
	if err != nil {
		return err
	}
	byName, records := map[string]*Schedule{}, map[string]*Schedule{}
	for i := range stored {
		row := &stored[i]
		if byName[row.Name] = row; !row.Reported() && row.ExternalID != nil {
			records[*row.ExternalID] = row
		}
	}
	uses := map[string]int{}
	for i := range rows {
		uses[rows[i].Name]++
	}
	listed := map[int64]bool{}
	var invalid error
	hasNew := false
	for _, r := range rows {
		if uses[r.Name] > 1 { // rq-scheduler and Taskiq name a schedule after its task
			r.Name = truncate.Runes(r.Name, maxName/2) + " (" + truncate.Runes(r.Key, maxName/2-3) + ")"
		}
		row, before := r.schedule(scheduler), cmp.Or(records[r.Key], byName[r.Name])
		if err := row.validate(); err != nil {
			invalid = cmp.Or(invalid, fmt.Errorf("schedule %q is not listed: %w", truncate.Runes(r.Name, maxName), err))
			continue
		}
		if before == nil {
			hasNew = true
			if before, err = bringBack(tx, from.ProjectNo, scheduler, row.Name); err != nil {
				return err
			}
		}
		if err := putReported(tx, from, before, &row, r.NextRunAt); err != nil {
			return err
		}
		byName[row.Name], listed[row.No] = &row, row.Reported()
	}
	if invalid != nil {
		s.leftOut(tx, scheduler, invalid)
	}
	if err := s.noteReport(tx, from, scheduler, listed); err != nil {
		return err
	}
	answered, err := schedulesAnsweredFor(tx, from, scheduler)
	if err != nil {
		return err
	}
	missing := slices.DeleteFunc(answered, func(no int64) bool { return listed[no] })
	if len(missing) == 0 && !hasNew {
		return nil
	}
	if err := s.remove(tx, missing); err != nil {
		return err
	}
	return explainRemovals(tx, from.ProjectNo)
}

// putReported stores one reported schedule; before is the row that stands for it, or nil. next is its next run, if its
// scheduler reports that.
func putReported(tx *store.Tx, from agent.Peer, before, row *Schedule, next *time.Time) (err error) {
	now := tx.Now()
	if before == nil {
		row.ID, row.ProjectNo, row.ReportedBy = uuid.New(), from.ProjectNo, &from.AgentID
		row.AnchorAt, row.DecidedAt, row.CreatedAt, row.UpdatedAt = now, now, now, now
		row.No, err = insertSchedule(tx, *row)
	} else {
		spec, enabled := row.Spec, row.IsEnabled
		*row = *before
		if row.IsEnabled = enabled; before.Reported() { // a user's record keeps its definition
			row.Spec = spec
		}
		if len(differing(before, row)) > 0 {
			row.UpdatedAt = now
			row.expectAnew(before)
			err = updateSchedule(tx, *row)
		}
	}
	if err == nil && row.Reported() {
		err = setReporter(tx, row.No, from)
	}
	if err != nil || next == nil || !row.IsEnabled || row.DueAt != nil && row.DueAt.Equal(*next) {
		return err
	}
	row.DueAt, row.OverdueAt, row.FirstRunDue = next, nil, false
	return SetExpectation(tx, row.No, row.Expectation)
}

// drop deletes reported schedules with their runs. It writes no audit row: no user has done it.
func (s *Schedules) drop(tx *store.Tx, nos []int64) error { return s.takeAway(tx, nos, deleteSchedule) }

// remove is drop for schedules that may come back.
func (s *Schedules) remove(tx *store.Tx, nos []int64) error { return s.takeAway(tx, nos, setRemoved) }

func (s *Schedules) takeAway(tx *store.Tx, nos []int64, mark func(*store.Tx, int64) error) error {
	for _, no := range nos {
		if err := mark(tx, no); err != nil {
			return err
		}
	}
	if len(nos) > 0 {
		tx.Hint(func() { s.hub.Wake(Gone{}) })
	}
	return nil
}

// makeWay drops the reported schedule of which a user is about to store a record.
func (s *Schedules) makeWay(tx *store.Tx, record *Schedule) error {
	if record.Ours() {
		return nil
	}
	nos, err := schedulesReportedAs(tx, record)
	return errors.Join(err, s.drop(tx, nos))
}

// PruneReported deletes the schedules of agents that were revoked and those that have not come back, and returns how many.
func (s *Schedules) PruneReported(ctx context.Context) (int, error) {
	var nos []int64
	find := func(tx store.Reader) error {
		revoked, err := schedulesOfRevokedAgents(tx)
		if err != nil {
			return err
		}
		removed, err := schedulesKeptLongEnough(tx)
		nos = append(revoked, removed...)
		return err
	}
	if err := s.st.View(ctx, find); err != nil || len(nos) == 0 {
		return 0, err
	}
	err := s.st.Update(ctx, "prune reported schedules", func(tx *store.Tx) error { return errors.Join(find(tx), s.drop(tx, nos)) })
	return len(nos), err
}

// findToChange is find for a request that changes the schedule.
func findToChange(tx store.Reader, projectNo int64, id uuid.UUID) (Schedule, error) {
	row, err := find(tx, projectNo, id)
	if err == nil && row.Reported() {
		err = readOnly(&row)
	}
	return row, err
}

// findToTrigger is find for a request that runs the schedule.
func findToTrigger(tx store.Reader, projectNo int64, id uuid.UUID) (Schedule, error) {
	row, err := find(tx, projectNo, id)
	if err == nil && row.Reported() {
		err = fault.New(fault.Conflict, "the schedule is read-only here: its application reports it; to run its task now, "+
			"use `signalbox tasks run %s` with the schedule's arguments and queue", row.TaskName)
	}
	return row, err
}

func readOnly(row *Schedule) error {
	return fault.New(fault.Conflict, "the schedule is read-only here: its application reports it, so change it in %s", row.Scheduler)
}
