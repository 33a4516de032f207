package api

import (
	"context"

	"signalbox/appliance/attention"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/room"
	"signalbox/transport/api/shape"
)

// Attention lists what needs a person; *attention.Service does.
type Attention interface {
	List(ctx context.Context, q attention.Query) (attention.List, error)
	Summarize(ctx context.Context, q attention.Query, countsOnly bool) (attention.Summary, error)
}

func (a *API) attentionQuery(c *call, project string) (attention.Query, error) {
	q := attention.Query{Who: c.who, Project: project}
	switch {
	case !seesRooms(c.who):
	case c.who.Personal():
		_, by, err := a.actor(c)
		if err != nil {
			return q, err
		}
		q.InRooms = &by
	default: // not the operator person, whose first use is a write: the status must answer while writes fail
		q.InRooms = &room.Actor{Admin: true, PublicOnly: c.who.PublicRoomsOnly()}
	}
	return q, nil
}

func (a *API) listAttention(c *call, in shape.AttentionQuery) (shape.Attention, error) {
	q, err := a.attentionQuery(c, in.Project)
	if err != nil {
		return shape.Attention{}, err
	}
	list, err := a.Attention.List(c.Context(), q)
	f := list.Failures
	return shape.Attention{Items: each(list.Concerns, showConcern), Truncated: list.Truncated(), MoreOutages: list.More,
		Advice:     each(list.Advice, showConcern),
		Watched:    each(list.Coverage.Watched, func(w *attention.Watched) shape.Watched { return shape.Watched(*w) }),
		NotWatched: each(list.Coverage.NotWatched, showGap),
		Failures:   shape.OpenFailures{Failing: f.Failing, Recovered: f.Recovered, JustRecovered: each(f.JustRecovered, showConcern)}}, err
}

func showGap(g *attention.Gap) shape.Gap {
	return shape.Gap{Kind: g.Kind, Projects: texts(g.Projects), Text: g.Text, Next: g.Next}
}

func (a *API) getSummary(c *call, in shape.SummaryQuery) (shape.Summary, error) {
	q, err := a.attentionQuery(c, in.Project)
	if err != nil {
		return shape.Summary{}, err
	}
	s, err := a.Attention.Summarize(c.Context(), q, in.CountsOnly)
	return shape.Summary{Projects: each(s.Projects, showProjectSummary), Rooms: s.Rooms, Archive: (*shape.ArchiveSummary)(s.Archive)}, err
}

func showProjectSummary(p *attention.ProjectSummary) shape.ProjectSummary {
	return shape.ProjectSummary{Slug: p.Slug, Name: p.Name, InUse: p.InUse, Workers: (*shape.WorkerSummary)(p.Workers),
		Queues: (*shape.QueueSummary)(p.Queues), OpenFailures: p.OpenFailures, OpenCommands: p.OpenCommands, LastHour: (*shape.Throughput)(p.LastHour)}
}

func showConcern(c *attention.Concern) shape.Concern {
	return shape.Concern{Condition: c.Condition.Name, Trigger: c.Condition.Kind, Reason: c.Reason, Position: c.Position,
		ID: optional.Of(c.ID), Name: optional.Of(c.Name), Title: c.Title, Next: c.Next,
		Key: c.Key, Level: c.Level.String(), Project: optional.Of(c.Project), Of: optional.Of(c.Of), RoomID: optional.Of(c.RoomID),
		Detail: optional.Of(c.Detail), Count: c.Count, Weight: c.Weight, Undone: c.Undone,
		Since: maybe(optional.Of(c.Since)), LastAt: maybe(optional.Of(c.LastAt)),
		Until: maybe(optional.Of(c.Until))}
}
