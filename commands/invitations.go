package commands

import (
	"cmp"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

func newInvitationsCommand(opts *options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "invitations",
		Short: "Invite users by link",
		Example: `  signalbox invitations create ben@example.com --role operator
  signalbox invitations list`,
	}
	cmd.AddCommand(newInvitationsCreateCommand(opts), newInvitationsListCommand(opts), &cobra.Command{
		Use:   "revoke INVITATION",
		Short: "Revoke an invitation, named by its email or id",
		Example: `  signalbox invitations revoke ben@example.com
  signalbox invitations revoke 3c1aca06 --json`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			return opts.deleteListed(cmd.Context(), "invitations", "invitation", args[0], "revoked")
		},
	})
	return cmd
}

func newInvitationsCreateCommand(opts *options) *cobra.Command {
	role, roles := "viewer", []string{"viewer", "operator", "admin", "auditor", "none"}
	var everywhere bool
	var into string
	cmd := &cobra.Command{
		Use:   "create EMAIL",
		Short: "Print a link that gives an account and a role",
		Long: `Print a link that gives a role in the project. It works once, within 7 days; pass it on yourself. A new user chooses a name and
a password, and somebody who has an account enters its password.

With --room a new user becomes a guest, who reads and posts in that room only. Promote them with: signalbox people role EMAIL user`,
		Example: `  signalbox invitations create ben@example.com --role operator
  signalbox invitations create ada@example.com --role admin --all-projects
  signalbox invitations create mia@example.com --room plaza`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if everywhere && cmd.Flags().Changed("project") {
				return usagef("--all-projects excludes --project")
			}
			if into != "" && !cmd.Flags().Changed("role") && !everywhere && !cmd.Flags().Changed("project") {
				role = "none"
			}
			if role == "none" && (everywhere || cmd.Flags().Changed("project")) {
				return usagef("--role none gives access to no project, so it excludes --project and --all-projects")
			}
			c := opts.newClient()
			body := shape.NewInvitation{Email: args[0]}
			if into != "" {
				id, err := c.find(cmd.Context(), kindRoom, into)
				if err != nil {
					return err
				}
				body.RoomID = shape.UUID(id)
			}
			if role != "none" {
				body.Role = role
			}
			if role != "none" && !everywhere {
				s := opts.newScope(cmd.Context())
				var p shape.Project
				if err := s.get(cmd.Context(), s.path(), nil, &p); err != nil {
					return err
				}
				body.ProjectID = shape.UUID(p.ID)
			}
			var made record[shape.Invitation]
			if err := c.post(cmd.Context(), "/invitations", body, &made); err != nil {
				return err
			}
			if into == "" && cmd.Flags().Changed("room") {
				opts.out.say("warning: --room is empty, so the invitation is not limited to a room; it gives the role %s", role)
			}
			return opts.print(newDoc("invitation", made), func() error {
				opts.printLink(shape.OneTimeLink{URL: made.V.URL, ExpiresAt: made.V.ExpiresAt})
				if made.V.RoomRole == "guest" {
					opts.out.say("%s", made.V.GuestNote())
				}
				return nil
			})
		},
	}
	cmd.Flags().Var(&oneOf{into: &role, words: roles}, "role", "viewer, operator, admin, auditor, or none for rooms only")
	cmd.Flags().StringVar(&into, "room", "", "room that the user joins, as a guest; without --role it gives no project")
	cmd.Flags().BoolVar(&everywhere, "all-projects", false, "give the role in all projects, future ones too")
	_ = cmd.RegisterFlagCompletionFunc("room", opts.completeRooms())
	_ = cmd.RegisterFlagCompletionFunc("role", cobra.FixedCompletions(roles, cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

func newInvitationsListCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List open invitations",
		Example: `  signalbox invitations list
  signalbox invitations list --json`,
		RunE: runList(opts, listing[shape.Invitation]{
			fetch: func(cmd *cobra.Command, _ []string) (*page[shape.Invitation], error) {
				c := opts.newClient()
				return fetchAll[shape.Invitation](cmd.Context(), c, "/invitations", nil)
			},
			header: []string{"EMAIL", "ROLE", "PROJECT", "ROOM", "BY", "EXPIRES", "ID", "CREATES"},
			row: func(i shape.Invitation) []string {
				role, project, room := "none", "-", "-"
				if i.Role != nil {
					role, project = *i.Role, cmp.Or(optional.Value(i.ProjectSlug), "(all)")
				}
				if i.Room != nil {
					room = i.Room.Name
				}
				creates := "full user"
				if i.RoomRole == "guest" {
					creates = "guest"
				}
				return []string{i.Email, role, project, room, i.CreatedByName, opts.out.when(&i.ExpiresAt), i.ID, creates}
			},
		}),
	}
}
