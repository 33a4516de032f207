package accounts

import (
	"cmp"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/optional"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// NewInvitationsCommand builds `signalbox invitations`.
func NewInvitationsCommand(opts *cli.Options) *cobra.Command {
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
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			return opts.DeleteListed(cmd.Context(), "invitations", "invitation", args[0], "revoked")
		},
	})
	return cmd
}

func newInvitationsCreateCommand(opts *cli.Options) *cobra.Command {
	role, roles := "viewer", []string{"viewer", "operator", "admin", "auditor", "none"}
	var everywhere bool
	var into string
	cmd := &cobra.Command{
		Use:   "create EMAIL",
		Short: "Print a link that gives an account and a role",
		Long: `Print a link that gives a role in the project. It works once, within 7 days; pass it on yourself. A new user chooses a name and
a password, and somebody who has an account enters its password.

With --room a new user becomes a guest, who reads and posts in that room only. Promote them with: signalbox users role EMAIL user`,
		Example: `  signalbox invitations create ben@example.com --role operator
  signalbox invitations create ada@example.com --role admin --all-projects
  signalbox invitations create mia@example.com --room plaza`,
		RunE: func(cmd *cobra.Command, args []string) error {
			body, err := newInvitation(opts, cmd, args[0], role, into, everywhere)
			if err != nil {
				return err
			}
			c := opts.Client()
			var made cli.Record[shape.Invitation]
			if err := c.Create(cmd.Context(), "/invitations", body, &made); err != nil {
				return err
			}
			if into == "" && cmd.Flags().Changed("room") {
				opts.Out.Say("warning: --room is empty, so the invitation is not limited to a room; it gives the role %s", role)
			}
			return opts.Print(cli.Doc("invitation", made), func() error {
				printLink(opts, shape.OneTimeLink{URL: made.V.URL, ExpiresAt: made.V.ExpiresAt})
				if made.V.RoomRole == "guest" {
					opts.Out.Say("%s", made.V.GuestNote())
				}
				return nil
			})
		},
	}
	cli.OneOfVar(cmd, &role, "role", roles, "viewer, operator, admin, auditor, or none for rooms only")
	cli.NameVar(cmd, &into, "room", "room that the user joins, as a guest; without --role it gives no project", opts.CompleteRooms())
	cmd.Flags().BoolVar(&everywhere, "all-projects", false, "give the role in all projects, future ones too")
	opts.AddIfMissing(cmd, func(args []string) cli.Target {
		request := func() (shape.NewInvitation, error) { return newInvitation(opts, cmd, args[0], role, into, everywhere) }
		return invitationTarget(opts, args[0], request)
	})
	return cmd
}

func newInvitation(opts *cli.Options, cmd *cobra.Command, email, role, into string, everywhere bool) (shape.NewInvitation, error) {
	body := shape.NewInvitation{Email: email}
	if everywhere && cmd.Flags().Changed("project") {
		return body, cli.Usagef("--all-projects excludes --project")
	}
	if into != "" && !cmd.Flags().Changed("role") && !everywhere && !cmd.Flags().Changed("project") {
		role = "none"
	}
	if role == "none" && (everywhere || cmd.Flags().Changed("project")) {
		return body, cli.Usagef("--role none gives access to no project, so it excludes --project and --all-projects")
	}
	if into != "" {
		id, err := opts.Client().Find(cmd.Context(), cli.KindRoom, into)
		if err != nil {
			return body, err
		}
		body.RoomID = shape.UUID(id)
	}
	if role != "none" {
		body.Role = role
	}
	if role != "none" && !everywhere {
		s := opts.Scope(cmd.Context())
		var p shape.Project
		if err := s.Get(cmd.Context(), s.Path(), nil, &p); err != nil {
			return body, err
		}
		body.ProjectID = shape.UUID(p.ID)
	}
	return body, nil
}

func newInvitationsListCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List open invitations",
		Example: `  signalbox invitations list
  signalbox invitations list --json`,
		RunE: cli.RunList(opts, cli.Listing[shape.Invitation]{
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.Invitation], error) {
				c := opts.Client()
				return cli.FetchAll[shape.Invitation](cmd.Context(), c, "/invitations", nil)
			},
			Header: []string{"EMAIL", "ROLE", "PROJECT", "ROOM", "BY", "EXPIRES", "ID", "CREATES"},
			Row: func(i shape.Invitation) []string {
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
				return []string{i.Email, role, project, room, i.CreatedByName, opts.Out.When(&i.ExpiresAt), i.ID, creates}
			},
		}),
	}
}
