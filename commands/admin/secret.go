package admin

import (
	"slices"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// NewSecretCommand builds `signalbox secret`.
func NewSecretCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "secret",
		Short:   "Check the master secret, or accept its loss",
		Example: "  signalbox secret check",
	}
	cmd.AddCommand(newSecretCheckCommand(opts), newSecretAcceptLossCommand(opts))
	return cmd
}

func newSecretCheckCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "check",
		Short: "Compare the master secret with the database; exit code 1 if one is wrong or missing",
		Long: `Compare the running server's master secret with the fingerprint in the database, and list the credentials and settings
that depend on a secret which the server does not have. The exit code is 1 until the secret is back, those are replaced,
or you accept the loss. For a stopped server, use signalbox doctor.`,
		Example: `  signalbox secret check
  signalbox secret check --json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := askSecret(opts, cmd, "/secret/check")
			if err != nil {
				return err
			}
			if err := showSecret(opts, s, "the master secret matches the database"); err != nil || !hasLossToAccept(s) {
				return err
			}
			if s.Matches {
				e := cli.Exitf(cli.ExitFailed, "a previous master secret is missing, and what was made under it does not work")
				e.Hint = "restart with that secret in --previous-secrets-file FILE or secret.previous_secrets; " +
					"to go on without it, run `signalbox secret accept-loss`"
				return e
			}
			e := cli.Exitf(cli.ExitFailed, "the master secret does not match the database")
			e.Hint = "put the right secret back and restart; if it is lost, run `signalbox secret accept-loss`"
			return e
		},
	}
}

func newSecretAcceptLossCommand(opts *cli.Options) *cobra.Command {
	var confirm cli.Confirmation
	cmd := &cobra.Command{
		Use:   "accept-loss",
		Short: "Go on without a lost master secret, and list what must be created again",
		Long: `List what depends on the lost master secret, then make the running server's secret that of the database, which ends the
warning. Nothing is deleted: if the old secret turns up, add it to secret.previous_secrets. Audit rows written under it
cannot be verified without it.`,
		Example: `  signalbox secret accept-loss
  signalbox secret accept-loss --yes --json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := askSecret(opts, cmd, "/secret/check")
			if err != nil {
				return err
			}
			if hasLossToAccept(s) && !confirm.Yes {
				for _, row := range lostRows(s) {
					opts.Out.Say("lost: %s %s (project: %s)", row[0], cli.OneLine(row[2]), row[1])
				}
				if err := confirm.Ask(opts, "Accept the loss of the master secret?"); err != nil {
					return err
				}
			}
			if s, err = askSecret(opts, cmd, "/secret/accept-loss"); err != nil {
				return err
			}
			opts.Out.Say("loss accepted: save a new recovery kit, and make a new backup; `signalbox secret check` lists what is left to do")
			return showSecret(opts, s, "the database now expects the current master secret")
		},
	}
	confirm.Add(cmd)
	return cmd
}

func hasLossToAccept(s shape.MasterSecret) bool {
	return !s.Matches || slices.ContainsFunc(s.Lost, func(l shape.LostCredential) bool { return !l.Accepted })
}

func askSecret(o *cli.Options, cmd *cobra.Command, path string) (s shape.MasterSecret, err error) {
	u, err := newUpkeep(o, cmd)
	if err == nil {
		err = u.client.Post(cmd.Context(), path, nil, &s)
	}
	return s, err
}

func showSecret(o *cli.Options, s shape.MasterSecret, ifMatches string) error {
	return o.Print(cli.Doc("master_secret", s), func() error {
		if s.Matches {
			o.Out.Text("%s (fingerprint %s)", ifMatches, cli.OneLine(s.Fingerprint))
		} else {
			o.Out.Text("the master secret has fingerprint %s; the database expects %s", cli.OneLine(s.Fingerprint), cli.OneLine(s.DatabaseFingerprint))
		}
		if len(s.Lost) == 0 {
			return nil
		}
		o.Out.Say("if you still have an earlier master secret, add it to secret.previous_secrets before you replace anything")
		return o.Out.Table([]string{"LOST", "PROJECT", "NAME", "WHAT TO DO"}, lostRows(s))
	})
}

func lostRows(s shape.MasterSecret) (rows [][]string) {
	for _, l := range s.Lost {
		project := "-"
		if l.Project != nil {
			project = *l.Project
		}
		rows = append(rows, []string{l.Kind, project, l.Name, l.Remedy})
	}
	return rows
}
