package queues

import (
	"github.com/spf13/cobra"

	"signalbox/appliance/kit/truncate"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newCommandsWatchCommand(opts *cli.Options) *cobra.Command {
	var (
		f cli.Filters
		w cli.StreamFlags
	)
	cmd := &cobra.Command{
		Use:   "watch [COMMAND]",
		Short: "Follow the state changes of one or all commands",
		Long: `Follow the state changes of commands: of one from its beginning until it is finished, or of all that match from now on.` +
			cli.StreamHelp,
		Example: `  signalbox commands watch 7d2a
  signalbox commands watch --agent web-1 --json
  signalbox commands watch --cursor 0 --follow=false --state failed --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			s, filter, err := commandQuery(opts, cmd, &f)
			if err != nil {
				return err
			}
			st, err := w.Stream(s, s.Path("commands", "stream"))
			if err != nil {
				return err
			}
			query := shape.CommandStreamQuery{CommandFilter: filter}
			one := len(args) == 1
			if one {
				id, err := s.Resolve(cmd.Context(), "command", args[0])
				if err != nil {
					return err
				}
				query.CommandID = shape.UUID(id)
				if st.Cursor == "" {
					st.Cursor = "0"
				}
			}
			st.Query = bind.Values(query)
			return opts.Follow(cmd.Context(), st, w.Limit, func(rec *cli.StreamRecord) error {
				if err := opts.PrintRecord(rec, showTransition); err != nil {
					return err
				}
				if one && rec.Type == "transition" && (shape.Command{Status: rec.Status}).Terminal() {
					return cli.ErrStop
				}
				return nil
			})
		},
	}
	w.Add(cmd)
	f.AddState(cmd, commandStates[:]...)
	addAgentFilter(&f, cmd, opts)
	addActionFilter(&f, cmd)
	return cmd
}

func showTransition(o *cli.Options, rec *cli.StreamRecord) error {
	c := rec.Command.V
	line := o.Out.Stamp(&rec.At) + "  " + cli.ShortID(c.ID) + "  " + cli.Pad(rec.EventWord(), 11) + "  " + cli.Pad(rec.Status, 10) + "  " +
		cli.OneLine(c.Action+" "+targetText(c))
	switch msg := cli.Text(c.Error); {
	case cli.Text(rec.Detail) != "":
		line += ": " + truncate.FitRunes(cli.OneLine(cli.Text(rec.Detail)), 80)
	case msg != "" && rec.Status == c.Status && c.Terminal():
		// The row is as it stands now: its error belongs to the last transition only.
		line += ": " + truncate.FitRunes(cli.OneLine(msg), 80)
	}
	o.Out.Text("%s", line)
	return nil
}
