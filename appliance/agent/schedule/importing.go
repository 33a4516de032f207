package schedule

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent/argument"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// MaxImport is how many schedules one import may hold.
const MaxImport = 1000

// Import is a set of schedules from one source, such as a file that is kept under version control. What it says of a
// schedule is the whole of it: fields that it leaves out take their defaults, but is_enabled keeps what is there.
type Import struct {
	Source    string // of every schedule of the set; "": each names its own
	Prune     bool   // delete the source's schedules that the set does not hold
	Adopt     bool   // take over schedules of the same name from other sources
	Schedules []Definition
	// Declared says that a published z4j client sends the set. See declared.go for what follows from that.
	Declared bool
	// ConfirmCount is the number of schedules that the caller means to delete; nil says nothing. See confirmed.
	ConfirmCount *int

	stored []Schedule // all of the project, read by plan
}

// ImportAction says what an import does with one schedule.
type ImportAction string

// The actions.
const (
	ImportCreate    ImportAction = "create"
	ImportUpdate    ImportAction = "update"
	ImportUnchanged ImportAction = "unchanged"
	ImportDelete    ImportAction = "delete"
	ImportFail      ImportAction = "fail" // of a declared set only
)

// ImportChange is what an import does with one schedule.
type ImportChange struct {
	Action   ImportAction
	Name     string
	ID       *uuid.UUID // nil: it is not there yet
	Fields   []string   // of ImportUpdate: the fields that change
	Schedule Schedule   // as it is afterwards; zero for ImportDelete and ImportFail
	Notes    []string   // see Schedule.Notes
	Err      error      // of ImportFail
	OpenRuns OpenRuns   // of an ImportUpdate that was applied
}

// Diff tells what Apply would do, in the order of the set, deletions last. Errors are those of Apply, and that of the first
// schedule that would fail: the published clients read no failures from a diff, so their dry run would look fine.
func (s *Schedules) Diff(ctx context.Context, p access.Project, in Import) (out []ImportChange, err error) {
	if err := in.check(); err != nil {
		return nil, err
	}
	err = s.st.View(ctx, func(tx store.Reader) error {
		steps, err := in.plan(tx, p, s.opts.Arguments)
		for i := range steps {
			err = cmp.Or(err, steps[i].Err)
		}
		out = changes(steps)
		return err
	})
	return out, err
}

// Apply makes the project's schedules what the set says, all or nothing, and returns what it did. Doing it again changes
// nothing. Errors: Invalid naming the schedule, field and rule; Conflict for a schedule of the same name that has another
// source, unless Adopt is set; Invalid of confirm_count, with the count, when more than half of the source's schedules would be
// deleted and the caller did not say how many.
func (s *Schedules) Apply(ctx context.Context, who access.Principal, p access.Project, in Import) (out []ImportChange, err error) {
	if err := in.check(); err != nil {
		return nil, err
	}
	err = s.st.Update(ctx, "import schedules", func(tx *store.Tx) error {
		steps, err := in.plan(tx, p, s.opts.Arguments)
		if err != nil {
			return err
		}
		if err := in.confirmed(steps); err != nil {
			return err
		}
		for i := range steps {
			if err := s.apply(tx, who, p, &steps[i]); err != nil {
				return within(steps[i].at, err)
			}
		}
		out = changes(steps)
		return nil
	})
	return out, err
}

// step is a change with what is needed to make it.
type step struct {
	ImportChange
	at     string // place in the set
	def    Definition
	before Schedule
}

func changes(steps []step) []ImportChange {
	out := make([]ImportChange, len(steps))
	for i := range steps {
		out[i] = steps[i].ImportChange
	}
	return out
}

func (s *Schedules) apply(tx *store.Tx, who access.Principal, p access.Project, st *step) error {
	switch st.Action {
	case ImportCreate:
		row, err := s.create(tx, who, p, st.def)
		st.ID = &row.ID
		return err
	case ImportUpdate:
		err := s.change(tx, who, st.before, &st.Schedule, "schedule.updated")
		if err == nil {
			st.OpenRuns, err = s.followUpdate(tx, who, &st.before, &st.Schedule)
		}
		return err
	case ImportDelete:
		return s.delete(tx, who, &st.before)
	}
	return nil
}

// within says in which schedule of the set a field broke its rule.
func within(at string, err error) error {
	var e *fault.Error
	if at == "" || !errors.As(err, &e) || e.Details["field"] == nil {
		return err
	}
	field, _ := e.Details["field"].(string)
	moved := *e
	moved.Msg = at + "." + e.Msg
	moved.Details = maps.Clone(e.Details)
	moved.Details["field"] = at + "." + field
	return &moved
}

// check looks at the set as a whole.
func (in *Import) check() error {
	if in.Source != "" || in.Prune || len(in.Schedules) == 0 {
		if err := checkText("source", in.Source, 1, maxSource); err != nil {
			return err
		}
	}
	if len(in.Schedules) > MaxImport {
		return fault.Field("schedules", "must have at most %d entries", MaxImport)
	}
	return nil
}

// scheduler is the one scheduler that the set may hold and prune schedules of; "" for any. A file of one source leaves the
// records of other schedulers alone, since changing them would not reach what fires.
func (in *Import) scheduler() string {
	if in.Declared || in.Source == "" {
		return ""
	}
	return Own
}

// confirmed refuses to delete more than half of the source's schedules, or another number of them than the caller says: a
// file that came out empty must not take everything away.
func (in *Import) confirmed(steps []step) error {
	deletes, held := 0, 0
	for i := range steps {
		switch before := &steps[i].before; {
		case steps[i].Action == ImportDelete:
			deletes++
		case before.No != 0 && before.Source == in.Source:
			held++
		}
	}
	if n := in.ConfirmCount; n != nil && *n != deletes || n == nil && deletes > held && !in.Declared {
		return fault.Field("confirm_count", "must be %d to delete %d of the %d schedules of the source %s", deletes, deletes, deletes+held,
			in.Source).With("count", deletes)
	}
	return nil
}

// setKey is what makes a schedule the same one from import to import.
type setKey struct{ scheduler, name string }

// plan compares the set with what is there.
func (in *Import) plan(tx store.Reader, p access.Project, sealer *argument.Sealer) (out []step, err error) {
	if in.stored, err = listSchedules(tx, p.No, Filter{}, Page{Limit: -1}); err != nil {
		return nil, err
	}
	out = make([]step, len(in.Schedules))
	held, prune := map[setKey]int{}, in.Prune
	for i, d := range in.Schedules {
		d.Source = cmp.Or(in.Source, d.Source)
		if in.Declared {
			d.fromDeclared()
		}
		st := &out[i]
		st.at, st.def, st.Name = fmt.Sprintf("schedules[%d]", i), d, d.Name
		var err error
		key := setKey{cmp.Or(d.Scheduler, Own), d.Name}
		if first, twice := held[key]; twice {
			err = fault.Field("name", "is that of schedules[%d] too", first)
		} else {
			held[key] = i
			err = in.compare(tx, p, sealer, st)
		}
		switch {
		case err == nil:
			st.Notes = st.Schedule.Notes(tx.Now()).Texts()
			if st.Schedule.isHeldCopy() {
				st.Notes = append(st.Notes, "It is disabled: "+copyReason+".")
			}
		case in.Declared && (fault.Is(err, fault.Invalid) || fault.Is(err, fault.Conflict)):
			st.ImportChange = ImportChange{Action: ImportFail, Name: d.Name, Err: within(st.at, err)}
			prune = false // it may be the successor of one that would go
		default:
			return nil, within(st.at, err)
		}
	}
	if !prune {
		return out, nil
	}
	for _, row := range in.stored {
		_, isInSet := held[setKey{row.Scheduler, row.Name}]
		if row.Source == in.Source && cmp.Or(in.scheduler(), row.Scheduler) == row.Scheduler && !isInSet && !row.Reported() {
			out = append(out, step{ImportChange: ImportChange{Action: ImportDelete, Name: row.Name, ID: &row.ID}, before: row})
		}
	}
	return out, nil
}

// compare checks one definition and decides what becomes of it.
func (in *Import) compare(tx store.Reader, p access.Project, sealer *argument.Sealer, st *step) error {
	row := st.def.schedule()
	row.ProjectID = p.ID
	if st.def.Source == "" {
		return fault.Field("source", "is required where the set names none")
	}
	if in.scheduler() == Own && !row.Ours() {
		return fault.Field("scheduler", "must be %s: schedules of another scheduler are imported there", Own)
	}
	if err := row.validate(); err != nil {
		return err
	}
	before, err := ByName(tx, p.No, row.Scheduler, row.Name)
	switch {
	case fault.Is(err, fault.NotFound), before.Reported():
		if err := row.sealArguments(sealer, &Schedule{}); err != nil {
			return err
		}
		st.Action, st.Schedule = ImportCreate, row
		if row.IsEnabled && in.isCopy(&row) {
			st.holdCopy()
		}
		return cmp.Or(allowed(p, row.Scheduler), row.settle(nil, nil, tx.Now()))
	case err != nil:
		return err
	case before.Source != row.Source && !in.Adopt:
		way := "import with adopt (--adopt)"
		if in.Declared {
			way = "run `signalbox schedules update " + before.ID.String() + " --source " + row.Source + "`"
		}
		return fault.New(fault.Conflict, "name: %q is there from the source %q; %s to take it over", row.Name, before.Source, way).
			With("field", "name")
	}
	if in.Declared {
		st.def.keepUndeclared(&before)
	}
	return st.update(before, sealer, tx)
}

// update compares one definition with the schedule that is there.
func (st *step) update(before Schedule, sealer *argument.Sealer, tx store.Reader) error {
	row := st.def.schedule()
	if st.def.IsEnabled == nil || before.isHeldCopy() {
		row.IsEnabled = before.IsEnabled
	}
	if !before.Ours() && row.IsEnabled != before.IsEnabled {
		return fault.Field("is_enabled", "of another scheduler's schedule is changed by enable and disable, which ask that scheduler")
	}
	next := before
	next.Spec, next.IsEnabled = row.Spec, row.IsEnabled
	if err := next.sealArguments(sealer, &before); err != nil {
		return err
	}
	st.ID, st.before, st.Schedule = &before.ID, before, next
	if st.Fields = differing(&before, &next); len(st.Fields) == 0 {
		st.Action = ImportUnchanged
		return nil
	}
	st.Action = ImportUpdate
	return next.settle(&before, nil, tx.Now())
}
