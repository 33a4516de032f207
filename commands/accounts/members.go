package accounts

import (
	"cmp"
	"net/http"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// membersOptions say which memberships a command is about: those of the project, or those for all projects.
type membersOptions struct {
	*cli.Options
	all bool
}

// NewMembersCommand builds `signalbox members`.
func NewMembersCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "members",
		Short: "Manage users' roles in projects",
		Long: `Manage users' roles in projects. A role in all projects also covers future ones, the archive and the
server itself. Rooms do not depend on it. A user is named by email, name or id.`,
		Example: `  signalbox members set ben@example.com operator --project payments
  signalbox members list --all-projects`,
	}
	m := &membersOptions{Options: opts}
	cmd.AddCommand(newMembersListCommand(m), newMembersSetCommand(m), newMembersRemoveCommand(m))
	for _, sub := range cmd.Commands() {
		sub.Flags().BoolVar(&m.all, "all-projects", false, "in all projects instead of one")
	}
	return cmd
}

func (m *membersOptions) route(cmd *cobra.Command) (*cli.Client, string, error) {
	if m.all && m.Project != "" {
		return nil, "", cli.Usagef("--all-projects excludes --project")
	}
	if m.all {
		c := m.Client()
		return c, "/memberships", c.Err()
	}
	s := m.Scope(cmd.Context())
	return s.Client, s.Path("memberships"), s.Err()
}

func memberOf(m shape.Membership) string { return cmp.Or(cli.Text(m.ProjectSlug), "all projects") }

func newMembersListCommand(opts *membersOptions) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List who has which role",
		Example: `  signalbox members list --project payments
  signalbox members list --all-projects --json`,
		RunE: cli.RunList(opts.Options, cli.Listing[shape.Membership]{
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.Membership], error) {
				c, path, err := opts.route(cmd)
				if err != nil {
					return nil, err
				}
				return cli.FetchAll[shape.Membership](cmd.Context(), c, path, nil)
			},
			Header: []string{"NAME", "EMAIL", "ROLE", "PROJECT", "DISABLED", "SINCE"},
			Row: func(m shape.Membership) []string {
				return []string{m.Name, m.Email, m.Role, memberOf(m), cli.YesNo(m.Disabled), opts.Out.When(&m.UpdatedAt)}
			},
		}),
	}
}

func newMembersSetCommand(opts *membersOptions) *cobra.Command {
	return &cobra.Command{
		Use:   "set PERSON ROLE",
		Short: "Make a user a viewer, operator, admin or auditor",
		Example: `  signalbox members set ben@example.com operator --project payments
  signalbox members set ada@example.com admin --all-projects --json`,
		ValidArgsFunction: cli.CompleteEach(opts.CompletePeople(), cli.Words("viewer", "operator", "admin", "auditor")),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, path, err := opts.route(cmd)
			if err != nil {
				return err
			}
			var m cli.Record[shape.Membership]
			if err := c.Post(cmd.Context(), path, shape.NewMembership{Person: args[0], Role: args[1]}, &m); err != nil {
				return err
			}
			return opts.Print(cli.Doc("membership", m), opts.Out.Line("%s is %s in %s", cli.OneLine(m.V.Email), m.V.Role, memberOf(m.V)))
		},
	}
}

func newMembersRemoveCommand(opts *membersOptions) *cobra.Command {
	return &cobra.Command{
		Use:   "remove PERSON",
		Short: "Remove a role from a user and their API keys",
		Long: `Remove a role from a user and their API keys, at once. Their other memberships stay, also with --all-projects, which
removes only the one for all projects. To block a user entirely, use signalbox users disable.
With single sign-on, their groups decide again at their next sign-in.`,
		Example: `  signalbox members remove ben@example.com --project payments
  signalbox members remove ada@example.com --all-projects --json`,
		ValidArgsFunction: cli.CompleteEach(opts.CompletePeople()),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, path, err := opts.route(cmd)
			if err != nil {
				return err
			}
			if err := c.Do(cmd.Context(), http.MethodDelete, path+cli.APIPath(args[0]), nil, nil, nil); err != nil {
				return err
			}
			return opts.Print(cli.Doc("person", args[0]).With("removed", true), opts.Out.Line("membership of %s removed", cli.OneLine(args[0])))
		},
	}
}
