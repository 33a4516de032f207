package queues

import (
	"net/url"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/truncate"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// NewEventsCommand builds `signalbox events`.
func NewEventsCommand(opts *cli.Options) *cobra.Command {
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
	cli.Filters
}

func (f *eventFilters) add(cmd *cobra.Command, o *cli.Options) {
	cmd.Flags().StringVar(&f.engine, "engine", "", "only this engine, such as celery")
	cmd.Flags().StringVar(&f.taskID, "task-id", "", "only this task: ENGINE:TASK_ID, or its id")
	cmd.Flags().StringVar(&f.kind, "kind", "", "only this kind, such as task.failed")
	addAgentFilter(&f.Filters, cmd, o)
}

func (f *eventFilters) query(cmd *cobra.Command, s *cli.Scope, since string) (url.Values, error) {
	if given := (TaskRef{f.engine, f.taskID}); given.split().looksShortened() {
		if t, err := FindTask(cmd.Context(), s, given); err == nil && t.V.TaskID != given.split().TaskID { // events may outlive their task
			f.engine, f.taskID = t.V.Engine, t.V.TaskID
		}
	}
	agentID, err := resolveFlag(cmd.Context(), s, "agent", f.Agent)
	return bind.Values(shape.EventFilter{Engine: f.engine, TaskID: f.taskID, Kind: f.kind, AgentID: agentID, Since: shape.Timestamp(since)}), err
}

func newEventsListCommand(opts *cli.Options) *cobra.Command {
	var f eventFilters
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List events, newest first",
		Example: `  signalbox events list --kind task.failed --since 1h
  signalbox events list --engine celery --task-id 3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10 --json`,
		RunE: cli.RunList(opts, cli.Listing[shape.Event]{
			Filters: &f.Filters,
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.Event], error) {
				since, err := f.SinceTime(opts.Now())
				if err != nil {
					return nil, err
				}
				s := opts.Scope(cmd.Context())
				query, err := f.query(cmd, s, since)
				if err != nil {
					return nil, err
				}
				return cli.SearchPages[shape.Event](cmd.Context(), opts, s, s.Path("events"), query, &f.Filters)
			},
			Incremental: true,
			Header:      eventHeader,
			Row:         func(e shape.Event) []string { return eventRow(opts, e) },
		}),
	}
	f.add(cmd, opts)
	f.AddSince(cmd)
	f.AddLimit(cmd)
	f.AddCursor(cmd, "next_cursor of an earlier page")
	f.AddPartial(cmd)
	return cmd
}

var eventHeader = []string{"OCCURRED", "KIND", "ENGINE", "TASK", "DATA"}

func eventRow(o *cli.Options, e shape.Event) []string {
	return []string{o.Out.When(&e.OccurredAt), e.Kind, e.Engine, cli.Dash(e.TaskID), truncate.FitRunes(string(e.Payload), 100)}
}

func eventTable(o *cli.Options, rows []shape.Event) error {
	table := make([][]string, 0, len(rows))
	for _, r := range rows {
		table = append(table, eventRow(o, r))
	}
	return o.Out.Table(eventHeader, table)
}

func newEventsTailCommand(opts *cli.Options) *cobra.Command {
	var (
		f eventFilters
		w cli.StreamFlags
	)
	cmd := &cobra.Command{
		Use:   "tail",
		Short: "Follow events as they are stored",
		Long:  "Follow events as they are stored." + cli.StreamHelp,
		Example: `  signalbox events tail
  signalbox events tail --kind task.failed --json
  signalbox events tail --since 15m
  signalbox events tail --cursor 1f2e3d4c.812 --follow=false --json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s := opts.Scope(cmd.Context())
			if err := s.Err(); err != nil {
				return err
			}
			since, err := f.SinceTime(opts.Now())
			if err != nil {
				return err
			}
			if since != "" && w.Cursor == "" {
				w.Cursor = "0" // what happened since then is in the log already
			}
			st, err := w.Stream(s, s.Path("events", "stream"))
			if err != nil {
				return err
			}
			if st.Query, err = f.query(cmd, s, since); err != nil {
				return err
			}
			return opts.Follow(cmd.Context(), st, w.Limit, func(rec *cli.StreamRecord) error { return opts.PrintRecord(rec, showEvent) })
		},
	}
	w.Add(cmd)
	f.add(cmd, opts)
	f.AddSince(cmd)
	return cmd
}

func showEvent(o *cli.Options, rec *cli.StreamRecord) error {
	e, err := rec.TaskEvent()
	if err != nil {
		return err
	}
	o.Out.Text("%s  %s  %s  %s  %s", o.Out.Stamp(&e.OccurredAt), cli.Pad(cli.OneLine(e.Kind), 15), cli.OneLine(e.Engine),
		cli.Dash(cli.OneLine(e.TaskID)), truncate.FitRunes(cli.OneLine(string(e.Payload)), 120))
	return nil
}
