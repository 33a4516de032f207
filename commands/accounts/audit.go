package accounts

import (
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/truncate"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// NewAuditCommand builds `signalbox audit`.
func NewAuditCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "audit",
		Short:   "Read the audit log and verify its chain",
		Example: "  signalbox audit list --since 1d",
	}
	cmd.AddCommand(newAuditListCommand(opts), newAuditVerifyCommand(opts))
	return cmd
}

func newAuditListCommand(opts *cli.Options) *cobra.Command {
	var (
		f       cli.Filters
		outcome string
		user    string
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List audit entries, newest first",
		Long: `List audit entries, newest first. With --project or SIGNALBOX_PROJECT, only that project's entries are listed; otherwise
all of them, including those without a project.`,
		Example: `  signalbox audit list --since 1d
  signalbox audit list --project payments --action command.issue --outcome deny --json`,
		RunE: cli.RunList(opts, cli.Listing[shape.AuditEntry]{
			Filters: &f,
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.AuditEntry], error) {
				since, err := f.SinceTime(opts.Now())
				if err != nil {
					return nil, err
				}
				c, path, err := auditRoute(opts, cmd)
				if err != nil {
					return nil, err
				}
				query := bind.Values(shape.AuditQuery{ActionPrefix: f.Action, Outcome: outcome, UserID: user, Since: shape.Timestamp(since)})
				return cli.FetchPages[shape.AuditEntry](cmd.Context(), c, path, query, &f)
			},
			Header: []string{"OCCURRED", "ACTION", "OUTCOME", "BY", "FROM", "TARGET", "METADATA"},
			Row: func(a shape.AuditEntry) []string {
				return []string{opts.Out.When(&a.OccurredAt), a.Action, cli.Dash(a.Outcome), cli.Dash(cli.PrincipalText(cli.Text(a.UserID), a.UserName)),
					cli.Dash(cli.Text(a.SourceIP)), cli.Dash(a.TargetType) + "/" + cli.Dash(cli.Text(a.TargetID)), truncate.FitRunes(cli.JSONText(a.Metadata), 80)}
			},
		}),
	}
	cmd.Flags().StringVar(&f.Action, "action", "", "only actions that start with this, such as command.issue")
	f.AddSince(cmd)
	f.AddLimit(cmd)
	f.AddCursor(cmd, "next_cursor of an earlier page")
	cmd.Flags().StringVar(&outcome, "outcome", "", "only this outcome: allow, deny, error, failure")
	cmd.Flags().StringVar(&user, "user", "", "only entries of this user or key id")
	return cmd
}

// auditRoute is the project's route when a project was named, else the global one.
func auditRoute(o *cli.Options, cmd *cobra.Command) (cli.Getter, string, error) {
	if !o.NamesProject() {
		c := o.Client()
		return c, "/audit", c.Err()
	}
	s := o.Scope(cmd.Context())
	return s, s.Path("audit"), s.Err()
}

// verifyPatience is the default wait for a verdict: the server reads every row.
const verifyPatience = 10 * time.Minute

func newAuditVerifyCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "verify",
		Short: "Verify the audit log's hash chain; exit code 1 if it is broken",
		Example: `  signalbox audit verify
  signalbox audit verify --json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c := opts.Client()
			if !cmd.Flags().Changed("request-timeout") {
				c.Timeout = verifyPatience
			}
			var v cli.Record[shape.AuditVerdict]
			if err := c.Post(cmd.Context(), "/audit/verify", nil, &v); err != nil {
				return err
			}
			doc := cli.Doc("verify", v)
			err := opts.Print(doc, opts.Out.Line("checked %d rows, %s to %s", v.V.Checked, cli.Number(v.V.FirstSeq), cli.Number(v.V.LastSeq)))
			if err != nil {
				return err
			}
			switch {
			case v.V.Broken != nil:
				return cli.Exitf(cli.ExitFailed, "audit chain is broken at row %d: %s", v.V.Broken.Seq, cli.OneLine(v.V.Broken.Reason))
			case !v.V.OK:
				return cli.Exitf(cli.ExitFailed, "audit chain is broken")
			}
			opts.Out.Tell("the chain is intact")
			return nil
		},
	}
}
