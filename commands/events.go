package commands

import (
	"net/url"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/truncate"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newEventsCommand(opts *options) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "events",
		Short:   "List and follow the events that agents report",
		Example: "  signalbox events tail",
	}
	cmd.AddCommand(newEventsListCommand(opts), newEventsTailCommand(opts))
	return cmd
}

// eventFilters narrow both the list and the tail.
type eventFilters struct {
	engine, taskID, kind string
	filters
}

func (f *eventFilters) add(cmd *cobra.Command, o *options) {
	cmd.Flags().StringVar(&f.engine, "engine", "", "only this engine, such as celery")
	cmd.Flags().StringVar(&f.taskID, "task-id", "", "only this task: ENGINE:TASK_ID, or a full id")
	cmd.Flags().StringVar(&f.kind, "kind", "", "only this kind, such as task.failed")
	f.addAgent(cmd, o)
}

func (f *eventFilters) query(cmd *cobra.Command, s *scope, since string) (url.Values, error) {
	agentID, err := s.resolveFlag(cmd.Context(), "agent", f.agent)
	return bind.Values(shape.EventFilter{Engine: f.engine, TaskID: f.taskID, Kind: f.kind, AgentID: agentID, Since: shape.Timestamp(since)}), err
}

func newEventsListCommand(opts *options) *cobra.Command {
	var f eventFilters
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List events, newest first",
		Example: `  signalbox events list --kind task.failed --since 1h
  signalbox events list --engine celery --task-id 3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10 --json`,
		RunE: runList(opts, listing[shape.Event]{
			filters: &f.filters,
			fetch: func(cmd *cobra.Command, _ []string) (*page[shape.Event], error) {
				since, err := f.sinceTime(opts.now())
				if err != nil {
					return nil, err
				}
				s := opts.newScope(cmd.Context())
				query, err := f.query(cmd, s, since)
				if err != nil {
					return nil, err
				}
				return searchPages[shape.Event](cmd.Context(), opts, s, s.path("events"), query, &f.filters)
			},
			show: opts.eventTable,
		}),
	}
	f.add(cmd, opts)
	f.addSince(cmd)
	f.addLimit(cmd)
	f.addCursor(cmd, "next_cursor of an earlier page")
	f.addPartial(cmd)
	return cmd
}

func (o *options) eventTable(rows []shape.Event) error {
	table := make([][]string, 0, len(rows))
	for _, r := range rows {
		table = append(table, []string{o.out.when(&r.OccurredAt), r.Kind, r.Engine, dash(r.TaskID), truncate.FitRunes(string(r.Payload), 100)})
	}
	return o.out.table([]string{"OCCURRED", "KIND", "ENGINE", "TASK", "DATA"}, table)
}

func newEventsTailCommand(opts *options) *cobra.Command {
	var (
		f eventFilters
		w streamFlags
	)
	cmd := &cobra.Command{
		Use:   "tail",
		Short: "Follow events as they are stored",
		Long:  "Follow events as they are stored." + streamLong,
		Example: `  signalbox events tail
  signalbox events tail --kind task.failed --json
  signalbox events tail --since 15m
  signalbox events tail --cursor 1f2e3d4c.812 --follow=false --json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s := opts.newScope(cmd.Context())
			if err := s.Err(); err != nil {
				return err
			}
			since, err := f.sinceTime(opts.now())
			if err != nil {
				return err
			}
			if since != "" && w.cursor == "" {
				w.cursor = "0" // what happened since then is in the log already
			}
			st, err := w.stream(s, s.path("events", "stream"))
			if err != nil {
				return err
			}
			if st.query, err = f.query(cmd, s, since); err != nil {
				return err
			}
			return opts.follow(cmd.Context(), st, w.limit, opts.showEvent)
		},
	}
	w.add(cmd)
	f.add(cmd, opts)
	f.addSince(cmd)
	return cmd
}

func (o *options) showEvent(rec *streamRecord) error {
	if o.json {
		return o.out.ndjson(rec)
	}
	if rec.Type == "gap" {
		o.out.say("gap: %s", gapText(rec.Reason))
		return nil
	}
	e, err := rec.event()
	if err != nil {
		return err
	}
	o.out.text("%s  %s  %s  %s  %s", o.out.stamp(&e.OccurredAt), pad(oneLine(e.Kind), 15), oneLine(e.Engine),
		dash(oneLine(e.TaskID)), truncate.FitRunes(oneLine(string(e.Payload)), 120))
	return nil
}
