package attention

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/access"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/room"
	"signalbox/store"
)

// Result is the outcome of checking some conditions.
type Result struct {
	concerns []Concern // the entries of the list
	failures Failures
	failed   map[*condition.Condition]bool
	probed   map[*condition.Condition]Finding
	took     map[*condition.Condition]time.Duration // by its finder
	archive  *archiveFacts                          // read by the first who needs them
	// These are filled only for the watcher.
	cases, forAutomation []Concern
	err                  error // of the first check that failed
}

// Of returns the cases of a condition.
func (r *Result) Of(row *condition.Condition) (cases []Concern) {
	for _, c := range r.concerns {
		if c.Condition == row {
			cases = append(cases, c)
		}
	}
	return cases
}

// Count returns the number of cases, or -1 if the check failed.
func (r *Result) Count(row *condition.Condition) int {
	switch {
	case r.failed[row]:
		return -1
	case row == condition.TaskFailed: // only the heaviest are kept
		return r.failures.Failing
	case row == condition.PolicyUnmet: // its gauge has always counted the holds
		return len(r.Of(row)) + len(r.Of(condition.RefreshHeld))
	}
	return len(r.Of(row))
}

func (r *Result) fail(err error, rows ...*condition.Condition) {
	if err == nil {
		return
	}
	r.err = cmp.Or(r.err, err)
	for _, row := range rows {
		r.failed[row] = true
	}
}

// failedChecks is the finding of condition.CheckFailed.
func (r *Result) failedChecks() Finding {
	var names []string
	for row := range r.failed {
		names = append(names, row.Name)
	}
	if len(names) == 0 {
		return Finding{}
	}
	slices.Sort(names)
	return Finding{Text: fmt.Sprintf("These conditions cannot be checked (%s): %s.", fault.Message(r.err), strings.Join(names, ", "))}
}

// survey is one run of a finder or a probe.
type survey struct {
	*Service
	query    Query
	wanted   func(*condition.Condition) bool
	found    *Result
	watching bool           // the cases are wanted too, all of them
	tx       store.Reader   // nil for finder.ask
	project  access.Project // zero outside that scope
}

// everything is the query with every permission.
var everything = Query{Who: access.LocalPrincipal(), InRooms: &room.Actor{Admin: true}}

// Check checks the wanted conditions with every permission.
func (s *Service) Check(ctx context.Context, wanted func(*condition.Condition) bool) *Result {
	return s.check(ctx, everything, wanted, false)
}

// check goes on after a failure, so that one broken check hides no other condition.
func (s *Service) check(ctx context.Context, q Query, wanted func(*condition.Condition) bool, watching bool) *Result {
	found := &Result{failed: map[*condition.Condition]bool{}, probed: map[*condition.Condition]Finding{},
		took: map[*condition.Condition]time.Duration{}}
	v := survey{Service: s, query: q, wanted: wanted, found: found, watching: watching}
	for _, p := range s.src.Probes {
		if v.takes(p.Condition) {
			found.fail(v.probe(ctx, p), p.Condition)
		}
	}
	var readers []finder
	for _, f := range finders {
		switch {
		case !slices.ContainsFunc(f.rows, wanted):
		case f.rows[0].Scope == condition.Archive && s.src.Archive == nil:
		case f.read != nil:
			readers = append(readers, f)
		case f.filters || slices.ContainsFunc(f.rows, v.takes):
			v.run(f, func() error { return f.ask(v, ctx) })
		}
	}
	err := v.read(ctx, readers)
	for _, f := range readers {
		found.fail(err, f.rows...)
	}
	if v.takes(condition.CheckFailed) {
		v.addFinding(condition.CheckFailed, "", found.failedChecks())
	}
	return found
}

// read runs the finders in one snapshot. Its error says that none of them could run.
func (v survey) read(ctx context.Context, readers []finder) error {
	if len(readers) == 0 {
		return nil
	}
	projects, err := v.src.Access.ListProjects(ctx, false)
	if err != nil {
		return err
	}
	return v.src.Store.View(ctx, func(tx store.Reader) error {
		v.tx = tx
		for _, f := range readers {
			in := []access.Project{{}}
			if f.rows[0].Scope == condition.Project {
				in = projects
			}
			for _, v.project = range in {
				if slices.ContainsFunc(f.rows, v.takes) {
					v.run(f, func() error { return f.read(v) })
				}
			}
		}
		return nil
	})
}

// run records how long a finder takes, and whether it fails.
func (v survey) run(f finder, find func() error) {
	began := v.src.Clock.Elapsed()
	v.found.fail(find(), f.rows...)
	for _, row := range f.rows {
		v.found.took[row] += v.src.Clock.Elapsed() - began
	}
}

func (v survey) sees(row *condition.Condition) bool {
	return v.query.sees(row, optional.Of(v.project.ID))
}

// takes reports whether the condition's cases belong in the result.
func (v survey) takes(row *condition.Condition) bool {
	inScope := v.query.Project == "" || v.query.Project == v.project.Slug
	return inScope && v.wanted(row) && v.sees(row)
}

// add adds a concern that is both an entry of the list and a case.
func (v survey) add(row *condition.Condition, c Concern) {
	if v.takes(row) {
		v.put(row, c)
	}
}

// put is add for a finder that has applied the query itself.
func (v survey) put(row *condition.Condition, c Concern) {
	c = v.complete(row, c)
	v.putEntry(c)
	if v.watching {
		v.found.cases = append(v.found.cases, c)
	}
}

// complete fills in what follows from the row.
func (v survey) complete(row *condition.Condition, c Concern) Concern {
	title := strings.ReplaceAll(row.Title, "{id}", c.Name)
	if row.Scope == condition.Archive {
		title = row.TitleOf(c.ID)
		if !v.query.reads(row.Resource, nil) {
			c.Name, c.Detail, c.Next = "", "", ""
		}
	}
	c.Condition = row
	c.Key = cmp.Or(c.Key, row.Kind+"-"+c.ID.String())
	c.Level = cmp.Or(c.Level, row.Level)
	c.Of = cmp.Or(c.Of, row.Of)
	c.Title = cmp.Or(c.Title, title)
	c.Next = cmp.Or(c.Next, row.RemedyFor(c.ID))
	c.Count = cmp.Or(c.Count, 1)
	if row.Scope == condition.Project {
		c.Project, c.projectNo = v.project.Slug, v.project.No
		c.Next += " --project " + v.project.Slug
	}
	return c
}
