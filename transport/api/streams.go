package api

import (
	"context"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/records"
	"signalbox/transport/api/shape"
)

func (a *API) streamCommands(c *call, q shape.CommandStreamQuery) (out written[none], err error) {
	f := command.StreamFilter{CommandID: q.CommandID.ID(), Status: command.Status(q.Status), AgentID: q.AgentID.ID(), Action: q.Action}
	no := c.project.No
	return out, a.serveStream(c.w, c, a.positionOf(q.Cursor), q.Follows(), logReader{
		key: agent.ProjectCommands(no),
		head: func(ctx context.Context) (int64, error) {
			b, err := a.Commands.Head(ctx, no)
			return b.Head, err
		},
		read: func(ctx context.Context, after int64) (logPage, error) {
			p, err := search(ctx, a.lane, func() (command.StreamPage, error) {
				return a.Commands.StreamSince(ctx, no, after, f, streamPage)
			})
			return logPage{records: each(p.Items, a.showChange), next: p.Next, more: p.More, gap: p.Gap,
				resumed: p.Resumed, pruned: p.Bounds.Pruned, head: p.Bounds.Head}, err
		},
	})
}

func (a *API) showChange(i *command.StreamItem) any {
	t := &i.Transition
	return shape.TransitionRecord{Type: "transition", Cursor: a.streamCursor(t.No), Seq: t.No, At: shape.Time(t.At), Event: t.Event,
		Status: string(t.Status), Detail: t.Detail, Command: showCommand(&i.Command)}
}

func (a *API) streamEvents(c *call, q shape.EventStreamQuery) (out written[none], err error) {
	f := eventFilter(q.EventFilter)
	no := c.project.No
	return out, a.serveStream(c.w, c, a.positionOf(q.Cursor), q.Follows(), logReader{
		key: agent.ProjectEvents(no),
		head: func(ctx context.Context) (int64, error) {
			b, err := a.Records.EventBounds(ctx, no)
			return b.Head, err
		},
		read: func(ctx context.Context, after int64) (logPage, error) {
			p, err := search(ctx, a.lane, func() (records.EventStream, error) {
				return a.Records.StreamEvents(ctx, no, after, f, streamPage)
			})
			out := logPage{records: each(p.Events, a.showRecord), next: p.Next, more: p.More, gap: p.Gap,
				resumed: after, pruned: p.Bounds.Pruned, head: p.Bounds.Head}
			if after > p.Bounds.Head {
				out.resumed = p.Bounds.Head
			}
			return out, err
		},
	})
}

func (a *API) showRecord(e *task.Event) any {
	return shape.EventRecord{Type: "event", Cursor: a.streamCursor(e.No), Event: showEvent(e)}
}
