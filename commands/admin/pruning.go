package admin

import (
	"context"
	"net/http"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// NewPruningCommand builds `signalbox pruning`.
func NewPruningCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "pruning",
		Short: "Confirm the settings and resume paused pruning",
		Long: `If the settings may be stale after a recovery or restore, the server prunes no history and no backups until an admin
has confirmed them. After the date has jumped ahead by over a week, it likewise deletes no history by age. While the
clock is over a week behind, schedules are paused too. Correct the clock, or confirm its date with "pruning resume".`,
		Example: "  signalbox pruning show",
	}
	cmd.AddCommand(newPruningResumeCommand(opts), &cobra.Command{
		Use:     "show",
		Short:   "Show whether pruning is paused, and the settings to confirm",
		Example: "  signalbox pruning show",
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, state, err := readPruning(cmd.Context(), opts)
			if err != nil {
				return err
			}
			return showPruning(opts, state)
		},
	})
	return cmd
}

func newPruningResumeCommand(opts *cli.Options) *cobra.Command {
	var confirm cli.Confirmation
	cmd := &cobra.Command{
		Use:   "resume",
		Short: "Confirm the settings in effect and resume pruning",
		Long: `Show the running server's settings and ask for confirmation. If one is wrong, correct the configuration and restart the
server first. History and backups that the settings do not keep are then permanently deleted.`,
		Example: "  signalbox pruning resume\n  signalbox pruning resume --yes",
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, state, err := readPruning(cmd.Context(), opts)
			if err != nil {
				return err
			}
			if !state.Paused {
				return showPruning(opts, state)
			}
			if state.Reason != nil {
				opts.Out.Say("%s", cli.OneLine(*state.Reason))
			}
			for _, s := range state.Settings {
				opts.Out.Say("%s = %s", cli.OneLine(s.Key), cli.OneLine(s.Value))
			}
			question := "Resume pruning, and permanently delete what these settings do not keep?"
			if state.ClockBehind {
				question = "Confirm that the clock is right, and resume schedules and pruning from its date?"
			}
			if err := confirm.Ask(opts, question); err != nil {
				return err
			}
			if err := c.Post(cmd.Context(), "/pruning/resume", nil, &state); err != nil {
				return err
			}
			if opts.JSON {
				return showPruning(opts, state)
			}
			opts.Out.Text("resumed pruning")
			return nil
		},
	}
	confirm.Add(cmd)
	return cmd
}

func readPruning(ctx context.Context, o *cli.Options) (c *cli.Client, state shape.Pruning, err error) {
	c = o.Client()
	err = c.Do(ctx, http.MethodGet, "/pruning", nil, nil, &state)
	return c, state, err
}

func showPruning(o *cli.Options, state shape.Pruning) error {
	return o.Print(cli.Doc("pruning", state), func() error {
		facts := [][2]string{{"pruning", "not paused"}}
		if state.Paused {
			facts[0][1] = "paused"
		}
		if state.Reason != nil {
			facts = append(facts, [2]string{"reason", *state.Reason})
		}
		for _, s := range state.Settings {
			facts = append(facts, [2]string{s.Key, s.Value})
		}
		return o.Out.Facts(facts...)
	})
}
