package commands

import (
	"cmp"
	"net/http"

	"github.com/spf13/cobra"

	"signalbox/transport/api/shape"
)

// membersOptions say which memberships a command is about: those of the project, or those for all projects.
type membersOptions struct {
	*options
	all bool
}

func newMembersCommand(opts *options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "members",
		Short: "Manage users' roles in projects",
		Long: `Manage users' roles in projects. A role in all projects also covers future ones, the archive and the
server itself. Rooms do not depend on it. A user is named by email, name or id.`,
		Example: `  signalbox members set ben@example.com operator --project payments
  signalbox members list --all-projects`,
	}
	m := &membersOptions{options: opts}
	cmd.AddCommand(newMembersListCommand(m), newMembersSetCommand(m), newMembersRemoveCommand(m))
	for _, sub := range cmd.Commands() {
		sub.Flags().BoolVar(&m.all, "all-projects", false, "in all projects instead of one")
	}
	return cmd
}

func (m *membersOptions) route(cmd *cobra.Command) (*client, string, error) {
	if m.all && m.project != "" {
		return nil, "", usagef("--all-projects excludes --project")
	}
	if m.all {
		c := m.newClient()
		return c, "/memberships", c.Err()
	}
	s := m.newScope(cmd.Context())
	return s.client, s.path("memberships"), s.Err()
}

func memberOf(m shape.Membership) string { return cmp.Or(text(m.ProjectSlug), "all projects") }

func newMembersListCommand(opts *membersOptions) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List who has which role",
		Example: `  signalbox members list --project payments
  signalbox members list --all-projects --json`,
		RunE: runList(opts.options, listing[shape.Membership]{
			fetch: func(cmd *cobra.Command, _ []string) (*page[shape.Membership], error) {
				c, path, err := opts.route(cmd)
				if err != nil {
					return nil, err
				}
				return fetchAll[shape.Membership](cmd.Context(), c, path, nil)
			},
			header: []string{"NAME", "EMAIL", "ROLE", "PROJECT", "DISABLED", "SINCE"},
			row: func(m shape.Membership) []string {
				return []string{m.Name, m.Email, m.Role, memberOf(m), yesNo(m.Disabled), opts.out.when(&m.UpdatedAt)}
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
		Args: cobra.ExactArgs(2),
		ValidArgsFunction: func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
			if len(args) == 1 {
				return []string{"viewer", "operator", "admin", "auditor"}, cobra.ShellCompDirectiveNoFileComp
			}
			return firstArg(opts.completePeople())(cmd, args, prefix)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			c, path, err := opts.route(cmd)
			if err != nil {
				return err
			}
			var m record[shape.Membership]
			if err := c.post(cmd.Context(), path, shape.NewMembership{Person: args[0], Role: args[1]}, &m); err != nil {
				return err
			}
			return opts.print(newDoc("membership", m), opts.out.line("%s is %s in %s", oneLine(m.V.Email), m.V.Role, memberOf(m.V)))
		},
	}
}

func newMembersRemoveCommand(opts *membersOptions) *cobra.Command {
	return &cobra.Command{
		Use:   "remove PERSON",
		Short: "Remove a role from a user and their API keys",
		Long: `Remove a role from a user and their API keys, at once. Their other memberships stay, also with --all-projects, which
removes only the one for all projects. To block a user entirely, use signalbox people disable.`,
		Example: `  signalbox members remove ben@example.com --project payments
  signalbox members remove ada@example.com --all-projects --json`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: firstArg(opts.completePeople()),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, path, err := opts.route(cmd)
			if err != nil {
				return err
			}
			if err := c.do(cmd.Context(), http.MethodDelete, path+apiPath(args[0]), nil, nil, nil); err != nil {
				return err
			}
			return opts.print(newDoc("person", args[0]).with("removed", true), opts.out.line("membership of %s removed", oneLine(args[0])))
		},
	}
}
