package attention

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/control/policy"
	"signalbox/appliance/archive/control/route"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/notify"
)

func purgeKey(row *condition.Condition, job uuid.UUID) string { return row.Name + "-" + job.String() }

func (v survey) purges(ctx context.Context, f *archiveFacts) error {
	for _, a := range f.alerts {
		if a.Kind != archive.AlertLastCopy && a.Kind != archive.AlertPurgeWaits {
			continue
		}
		j, err := v.src.Archive.Jobs.Find(ctx, a.JobID)
		if err != nil {
			return err
		}
		row, source := alertRows[a.Kind], f.daemon(j.SourceNo).Name
		c := Concern{Key: purgeKey(row, a.JobID), ID: a.JobID, Name: a.JobTitle, Detail: a.Detail, Since: a.RaisedAt}
		c.group, c.sharesCause = fmt.Sprint(j.SourceNo, j.TargetNo), true
		c.headline = "the archived copy of " + c.Name + " is missing or changed; the trash at " + source + " may hold the last one"
		c.plural = "{n} archived copies are missing or changed; the trash at " + source + " may hold the last ones: {names}"
		if row == condition.PurgeWaits {
			c.causes = f.outagesAt(j.SourceNo, j.TargetNo)
			c.headline = "the purge of " + c.Name + " waits, so it stays in the trash at " + source
			c.plural = "{n} purges wait, so their content stays in the trash at " + source + ": {names}"
		}
		v.add(row, c)
	}
	return nil
}

// jobs makes one incident of the failures between two daemons, because one outage fails every job that is running.
func (v survey) jobs(ctx context.Context, f *archiveFacts) error {
	stops, err := v.src.Archive.Jobs.Stops(ctx, v.src.Clock.Now().Add(-overFor), v.limit())
	if err != nil || len(stops) == 0 {
		return err
	}
	routes, err := v.allRoutes(ctx, f)
	if err != nil {
		return err
	}
	outages := diskOutages(stops)
	for _, stop := range stops {
		c := Concern{ID: stop.ID, Name: stop.Title, Detail: stop.Why, Since: stop.Since}
		c.group, c.sharesCause = fmt.Sprint(stop.SourceNo, stop.TargetNo), true
		where := f.whereOf(stop)
		what := "the " + stop.Operation + " of " + stop.Title + where
		if stop.LacksSpace {
			c.headline, c.plural = what+" waits, because a disk is full", "{n} archive jobs"+where+" wait, because a disk is full: {names}"
			c.Title = "archive job " + human.ShortID(stop.ID.String()) + " waits for space"
			c.group, c.gist, c.catchAllsOnly, c.delay = c.group+" space", "full", true, time.Minute
			if c.causes, err = v.fullTarget(ctx, f, stop.TargetNo); err != nil {
				return err
			}
			v.add(condition.JobHeld, c)
			continue
		}
		if stop.Held {
			c.headline, c.plural = what+" needs a decision", "{n} archive jobs"+where+" need a decision: {names}"
			c.causes = []notify.CaseID{{Condition: condition.LastCopy.Name, Key: purgeKey(condition.LastCopy, stop.ID)}}
			v.add(condition.JobHeld, c)
			continue
		}
		c.headline, c.plural = what+" failed", "{n} archive jobs"+where+" failed: {names}"
		if stop.Cause != "" {
			c.headline, c.plural = c.headline+": "+stop.Cause, "{n} archive jobs"+where+" failed ({names}); "+stop.Title+": "+stop.Cause
		}
		if first, found := outages[stop.ID]; found {
			c.group, c.gist = fmt.Sprint("to ", stop.TargetNo), first.String()
			c.plural = "{n} archive jobs to " + f.daemon(stop.TargetNo).Name + " failed ({names}); " + stop.Title + ": " + stop.Cause
		}
		c.causes = f.outagesAt(stop.SourceNo, stop.TargetNo)
		if i := slices.IndexFunc(routes, func(r route.View) bool { return r.No == stop.RouteNo }); i >= 0 {
			c.causes = append(c.causes, caseOf(condition.RouteBroken, routes[i].ID))
		}
		v.add(condition.JobFailed, c)
	}
	return nil
}

// fullTarget names the cases which say that a target has no space.
func (v survey) fullTarget(ctx context.Context, f *archiveFacts, targetNo int64) (cases []notify.CaseID, err error) {
	for _, p := range f.policies {
		shortfalls, err := v.shortfalls(ctx, f, p)
		if err != nil {
			return nil, err
		}
		for _, x := range shortfalls {
			if x.Verdict == policy.Unmet && x.Kind.IsNoSpace() && x.TargetNo == targetNo {
				cases = append(cases, notify.CaseID{Condition: condition.PolicyUnmet.Name, Key: shortfallKey(p.ID, x.Name)})
			}
		}
	}
	return cases, nil
}

// outagePause is the longest time between two failures that are taken for one outage. A failed job does not show that it lasts.
const outagePause = 2 * time.Hour

// diskOutages maps each job that could not write to the first which has failed in the same way at the same target.
func diskOutages(stops []job.Stop) map[uuid.UUID]uuid.UUID {
	type outage struct {
		targetNo int64
		cause    string
	}
	firsts, latest := map[uuid.UUID]uuid.UUID{}, map[outage]job.Stop{}
	for _, stop := range slices.Backward(stops) {
		if !stop.CannotWrite || stop.TargetNo == 0 {
			continue
		}
		of := outage{stop.TargetNo, stop.Cause}
		firsts[stop.ID] = stop.ID
		if before, found := latest[of]; found && stop.Since.Sub(before.Since) <= outagePause {
			firsts[stop.ID] = firsts[before.ID]
		}
		latest[of] = stop
	}
	return firsts
}

// whereOf names a job's daemons, after a space.
func (f *archiveFacts) whereOf(stop job.Stop) (where string) {
	source, target := f.daemon(stop.SourceNo), f.daemon(stop.TargetNo)
	if source.No != 0 {
		where = " from " + source.Name
	}
	if target.No != 0 {
		where += " to " + target.Name
	}
	return where
}

func (v survey) batches(ctx context.Context, f *archiveFacts) error {
	setbacks, err := v.src.Archive.Batches.Setbacks(ctx, v.src.Clock.Now().Add(-overFor), v.limit())
	for _, s := range setbacks {
		failed := human.Plural(s.Failed, "item has failed", "items have failed")
		c := Concern{ID: s.ID, Name: s.Title, Detail: failed, Count: int64(s.Failed), Since: s.At}
		c.stage = s.At.UTC().Format(time.RFC3339Nano) // a retry that fails is news
		c.headline = "batch " + s.Title + ": " + failed
		v.addEntry(condition.BatchFailed, c)
		c.causes = f.causesOf(s.Failures)
		if len(s.Failures) > 0 && s.At.Sub(s.Failures[0].At) < overFor { // it must not outlast the failed jobs that explain it
			c.Since = s.Failures[0].At
		}
		if v.isWithin(c.Since, overFor) {
			v.addCase(condition.BatchFailed, c)
		}
	}
	return err
}

func (v survey) stalledBatches(ctx context.Context) error {
	stalls, err := v.src.Archive.Batches.Stalls(ctx)
	for _, s := range stalls {
		c := Concern{ID: s.ID, Name: s.Title, Detail: s.Why, Count: int64(s.Queued), Since: s.StartedAt}
		waiting := human.Plural(s.Queued, "item waits", "items wait")
		c.headline = "batch " + s.Title + ": " + waiting + " for the next purge, " + archive.TimeText(s.NextPurge, v.src.Clock.Now())
		v.add(condition.BatchStalled, c)
	}
	return err
}

// causesOf leaves out the failed jobs if an item could not even start, because they do not explain that.
func (f *archiveFacts) causesOf(failures []batch.Failure) (jobs []notify.CaseID) {
	for _, x := range failures {
		if !x.Job.Valid {
			return f.outagesAt(x.SourceNo, x.TargetNo)
		}
		jobs = append(jobs, caseOf(condition.JobFailed, x.Job.UUID))
	}
	return jobs
}
