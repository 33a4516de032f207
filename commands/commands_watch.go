package commands

import (
	"github.com/spf13/cobra"

	"signalbox/appliance/kit/truncate"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// streamFlags are common to commands that follow a stream.
type streamFlags struct {
	cursor string
	follow bool
	limit  int
}

func (f *streamFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.cursor, "cursor", "", "resume after this cursor; 0 starts at the oldest record (default: new records only)")
	cmd.Flags().BoolVar(&f.follow, "follow", true, "wait for new records; --follow=false exits after the existing ones")
	cmd.Flags().IntVar(&f.limit, "limit", 0, "exit after this many records; 0: no limit")
}

// stream makes the stream of a path with the flags applied. Without --follow and --cursor "from now on" would be nothing
// at all, so everything kept is meant.
func (f *streamFlags) stream(s *scope, path string) (*stream, error) {
	if f.limit < 0 {
		return nil, usagef("--limit: must not be negative, got %d", f.limit)
	}
	cursor := f.cursor
	if cursor == "" && !f.follow {
		cursor = "0"
	}
	return &stream{client: s.client, path: path, cursor: cursor, follow: f.follow, explain: s.blameProject}, nil
}

const streamLong = `

If the connection drops, the stream resumes after the last record. On exit the last cursor is printed to stderr; pass it
to --cursor to resume. A gap record means that some records are no longer kept. Ctrl-C exits with code 0.`

func newCommandsWatchCommand(opts *options) *cobra.Command {
	var (
		f filters
		w streamFlags
	)
	cmd := &cobra.Command{
		Use:   "watch [COMMAND]",
		Short: "Follow the state changes of one or all commands",
		Long: `Follow the state changes of commands: of one from its beginning until it is finished, or of all that match from now on.` +
			streamLong,
		Example: `  signalbox commands watch 7d2a
  signalbox commands watch --agent web-1 --json
  signalbox commands watch --cursor 0 --follow=false --state failed --json`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, filter, err := opts.commandQuery(cmd, &f)
			if err != nil {
				return err
			}
			st, err := w.stream(s, s.path("commands", "stream"))
			if err != nil {
				return err
			}
			query := shape.CommandStreamQuery{CommandFilter: filter}
			one := len(args) == 1
			if one {
				id, err := s.resolve(cmd.Context(), "command", args[0])
				if err != nil {
					return err
				}
				query.CommandID = shape.UUID(id)
				if st.cursor == "" {
					st.cursor = "0"
				}
			}
			st.query = bind.Values(query)
			return opts.follow(cmd.Context(), st, w.limit, func(rec *streamRecord) error {
				if err := opts.showTransition(rec); err != nil {
					return err
				}
				if one && rec.Type == "transition" && (shape.Command{Status: rec.Status}).Terminal() {
					return errStop
				}
				return nil
			})
		},
	}
	w.add(cmd)
	f.addState(cmd, commandStates[:]...)
	f.addAgent(cmd, opts)
	f.addAction(cmd)
	return cmd
}

func (o *options) showTransition(rec *streamRecord) error {
	if o.json {
		return o.out.ndjson(rec)
	}
	if rec.Type == "gap" {
		o.out.say("gap: %s", gapText(rec.Reason))
		return nil
	}
	c := rec.Command.V
	line := o.out.stamp(&rec.At) + "  " + shortID(c.ID) + "  " + pad(rec.word(), 11) + "  " + pad(rec.Status, 10) + "  " +
		oneLine(c.Action+" "+targetText(c))
	switch msg := text(c.Error); {
	case text(rec.Detail) != "":
		line += ": " + truncate.FitRunes(oneLine(text(rec.Detail)), 80)
	case msg != "" && rec.Status == c.Status && c.Terminal():
		// The row is as it stands now: its error belongs to the last transition only.
		line += ": " + truncate.FitRunes(oneLine(msg), 80)
	}
	o.out.text("%s", line)
	return nil
}
