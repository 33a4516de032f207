package commands

import (
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/truncate"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newAuditCommand(opts *options) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "audit",
		Short:   "Read the audit log and verify its chain",
		Example: "  signalbox audit list --since 1d",
	}
	cmd.AddCommand(newAuditListCommand(opts), newAuditVerifyCommand(opts))
	return cmd
}

func newAuditListCommand(opts *options) *cobra.Command {
	var (
		f       filters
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
		RunE: runList(opts, listing[shape.AuditEntry]{
			filters: &f,
			fetch: func(cmd *cobra.Command, _ []string) (*page[shape.AuditEntry], error) {
				since, err := f.sinceTime(opts.now())
				if err != nil {
					return nil, err
				}
				c, path, err := opts.auditRoute(cmd)
				if err != nil {
					return nil, err
				}
				query := bind.Values(shape.AuditQuery{ActionPrefix: f.action, Outcome: outcome, UserID: user, Since: shape.Timestamp(since)})
				return fetchPages[shape.AuditEntry](cmd.Context(), c, path, query, &f)
			},
			header: []string{"OCCURRED", "ACTION", "OUTCOME", "BY", "FROM", "TARGET", "METADATA"},
			row: func(a shape.AuditEntry) []string {
				return []string{opts.out.when(&a.OccurredAt), a.Action, dash(a.Outcome), dash(principalText(text(a.UserID), a.UserName)),
					dash(text(a.SourceIP)), dash(a.TargetType) + "/" + dash(text(a.TargetID)), truncate.FitRunes(jsonText(a.Metadata), 80)}
			},
		}),
	}
	cmd.Flags().StringVar(&f.action, "action", "", "only actions that start with this, such as command.issue")
	f.addSince(cmd)
	f.addLimit(cmd)
	f.addCursor(cmd, "next_cursor of an earlier page")
	cmd.Flags().StringVar(&outcome, "outcome", "", "only this outcome: allow, deny, error, failure")
	cmd.Flags().StringVar(&user, "user", "", "only entries of this user or key id")
	return cmd
}

func (o *options) namesProject() bool {
	return o.project != "" || o.stdio.env("SIGNALBOX_PROJECT") != ""
}

// auditRoute is the project's route when a project was named, else the global one.
func (o *options) auditRoute(cmd *cobra.Command) (getter, string, error) {
	if !o.namesProject() {
		c := o.newClient()
		return c, "/audit", c.Err()
	}
	s := o.newScope(cmd.Context())
	return s, s.path("audit"), s.Err()
}

// verifyPatience is the default wait for a verdict: the server reads every row.
const verifyPatience = 10 * time.Minute

func newAuditVerifyCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:   "verify",
		Short: "Verify the audit log's hash chain; exit code 1 if it is broken",
		Example: `  signalbox audit verify
  signalbox audit verify --json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c := opts.newClient()
			if !cmd.Flags().Changed("request-timeout") {
				c.timeout = verifyPatience
			}
			var v record[shape.AuditVerdict]
			if err := c.post(cmd.Context(), "/audit/verify", nil, &v); err != nil {
				return err
			}
			doc := newDoc("verify", v)
			err := opts.print(doc, opts.out.line("checked %d rows, %s to %s", v.V.Checked, number(v.V.FirstSeq), number(v.V.LastSeq)))
			if err != nil {
				return err
			}
			switch {
			case v.V.Broken != nil:
				return exitf(ExitFailed, "audit chain is broken at row %d: %s", v.V.Broken.Seq, oneLine(v.V.Broken.Reason))
			case !v.V.OK:
				return exitf(ExitFailed, "audit chain is broken")
			}
			if !opts.json {
				opts.out.text("the chain is intact")
			}
			return nil
		},
	}
}

// principalText says who did something. The id stays, since names are not unique.
func principalText(id string, name *string) string {
	if name == nil {
		return id
	}
	return oneLine(*name) + " (" + id + ")"
}
