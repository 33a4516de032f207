package api

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

func (a *API) listJobs(c *call, query deferred[shape.JobsQuery]) (out shape.Page[shape.Job], err error) {
	q, checks := query.decode()
	f := job.Filter{Open: q.Open, Daemon: q.Daemon.ID(), Operation: q.Operation.Proto()}
	if q.State != "" {
		f.States = []pb.JobState{q.State.Proto()}
		if q.Open {
			checks.Bad("open", "is not for use beside state")
		}
	}
	if err := checks.err(); err != nil {
		return out, err
	}
	page, err := a.Archive.Jobs.List(c.Context(), f, q.Cursor, a.pageLimit(q.Limit))
	if err != nil {
		return out, err
	}
	return shape.Page[shape.Job]{Items: each(page.Jobs, showJob), NextCursor: optional.Of(page.Next)}, nil
}

func (a *API) jobDetail(c *call, id uuid.UUID) (out shape.JobDetail, err error) {
	d, err := a.Archive.Jobs.Show(c.Context(), id)
	if err != nil {
		return out, err
	}
	out = showDetail(&d)
	names, err := a.Access.Names(c.Context(), out.CreatedBy)
	if err != nil {
		return out, err
	}
	out.CreatedByName = names[out.CreatedBy]
	if out.PolicyID != nil {
		if out.Policy, err = a.policyOfJob(c, *out.PolicyID); err != nil {
			return out, err
		}
	}
	return out, nil
}

// policyOfJob is nil for a policy that was removed. The job's reason still has its name.
func (a *API) policyOfJob(c *call, id string) (*shape.JobPolicy, error) {
	p, err := a.Archive.Policies.Show(c.Context(), id)
	if fault.Is(err, fault.NotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	names, err := a.Access.Names(c.Context(), p.CreatedBy)
	if err != nil {
		return nil, err
	}
	kind, err := a.Makers.KindOf(c.Context(), p.CreatedBy)
	return &shape.JobPolicy{ID: id, Name: p.Name, CreatedBy: p.CreatedBy, CreatedByName: names[p.CreatedBy], CreatedByKind: kind}, err
}

func (a *API) getJob(c *call) (shape.JobDetail, error) { return a.jobDetail(c, c.id("id")) }

func (a *API) explainJob(c *call) (out shape.JobExplanation, err error) {
	d, err := a.Archive.Jobs.Show(c.Context(), c.id("id"))
	if err != nil {
		return out, err
	}
	return shape.JobExplanation{ArchiveExplanation: showExplained(&d.Explanation), Commands: showCommands(&d),
		Marked: d.Explanation.Marked}, nil
}

func (a *API) jobTimeline(c *call, query deferred[shape.ArchivePageQuery]) (out shape.Page[shape.JobEntry], err error) {
	q, checks := query.decode()
	cursor := shape.StreamCursor(q.Cursor)
	at, limit := a.positionOf(cursor), a.pageLimit(q.Limit)
	if cursor.Check() != nil || at.other {
		checks.Bad("cursor", "must be one that a page or the stream gave")
	}
	if err := checks.err(); err != nil {
		return out, err
	}
	id := c.id("id")
	entries, _, err := a.Archive.Jobs.Timeline(c.Context(), id, strconv.FormatInt(at.seq, 10), limit)
	if out.Items = each(entries, a.showEntry); len(entries) == limit {
		out.NextCursor = &out.Items[limit-1].Cursor
	}
	return out, err
}

func (a *API) startJob(c *call, in shape.NewJob) (out shape.JobDetail, err error) {
	id, err := a.Archive.Jobs.Start(c.Context(), in.PreviewID.ID(), job.StartOptions{EvictAfter: in.EvictAfter}, by(c))
	if err != nil {
		return out, err
	}
	return a.jobDetail(c, id)
}

func (a *API) cancelJob(c *call, in shape.JobReason) (shape.JobDetail, error) {
	return a.changeJob(c, func(id uuid.UUID) error { return a.Archive.Jobs.Cancel(c.Context(), id, in.Reason, by(c)) })
}

func (a *API) restoreJob(c *call, in shape.JobReason) (out shape.JobDetail, err error) {
	id := c.id("id")
	d, err := a.Archive.Jobs.Show(c.Context(), id)
	if err != nil {
		return out, err
	}
	if d.IsRefresh() {
		id, err = a.Archive.Jobs.UndoRefresh(c.Context(), id, in.Reason, by(c))
	} else {
		id = cmp.Or(d.Evict, id) // a move is undone by its eviction
		err = a.Archive.Jobs.Restore(c.Context(), id, in.Reason, by(c))
	}
	if err != nil {
		return out, err
	}
	return a.jobDetail(c, id)
}

func (a *API) retryJob(c *call, in shape.JobRetry) (shape.JobDetail, error) {
	return a.changeJob(c, func(id uuid.UUID) error { return a.Archive.Jobs.Retry(c.Context(), id, int(in.Attempts), by(c)) })
}

func (a *API) resolveJob(c *call, in shape.JobResolution) (shape.JobDetail, error) {
	return a.changeJob(c, func(id uuid.UUID) error {
		return a.Archive.Jobs.Resolve(c.Context(), id, job.Decision(in.Decision), strings.TrimSpace(in.Reason), by(c))
	})
}

// changeJob applies a change to the job of the path and returns the result.
func (a *API) changeJob(c *call, apply func(uuid.UUID) error) (out shape.JobDetail, err error) {
	id := c.id("id")
	if err := apply(id); err != nil {
		return out, err
	}
	return a.jobDetail(c, id)
}
