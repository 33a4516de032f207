package accounts

import (
	"context"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

var findPerson = cli.ByName(cli.KindPerson)

// NewPeopleCommand builds `signalbox users`.
func NewPeopleCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "users",
		Aliases: []string{"people"},
		Short:   "Manage users and their passwords",
		Long: `Manage users and their passwords. Users post in rooms, own agents, and sign in with their
email and password. PERSON is an email, a name, an id or a unique id prefix.`,
		Example: `  signalbox users create ben@example.com --name Ben
  signalbox users password ben@example.com
  signalbox users list`,
	}
	cmd.AddCommand(newPeopleCreateCommand(opts), newPeopleListCommand(opts), newPeopleShowCommand(opts), offersKeys(newPeoplePasswordCommand(opts)),
		newPeopleResetCommand(opts), newPeopleRoleCommand(opts), newPeopleDisableCommand(opts), newPeopleEnableCommand(opts),
		newPeopleLinkCommand(opts), newPeopleUnlinkCommand(opts), newPeopleVerifyCommand(opts),
		cli.NewSetupsCommand(opts, "PERSON", "a user", "signalbox users setups ben@example.com", "people", findPerson))
	return cmd
}

func newPeopleListCommand(opts *cli.Options) *cobra.Command {
	var invited bool
	var unconfirmed string
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List users",
		Example: `  signalbox users list
  signalbox users list --unconfirmed-since 30d
  signalbox users list --json`,
		RunE: cli.RunList(opts, cli.Listing[shape.Person]{
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.Person], error) {
				c := opts.Client()
				since, err := cli.TimeBound("--unconfirmed-since", unconfirmed, opts.Now())
				if err != nil {
					return nil, err
				}
				query := bind.Values(shape.UsersQuery{ByRoomInvitation: invited, UnconfirmedSince: shape.Timestamp(since)})
				return cli.FetchAll[shape.Person](cmd.Context(), c, "/people", query)
			},
			Header: []string{"NAME", "EMAIL", "ROLE", "KIND", "STATE", "CREATED", "ID"},
			Row: func(p shape.Person) []string {
				return []string{p.Name, p.ShownEmail(), p.Role, p.Kind, personState(p), opts.Out.When(&p.CreatedAt), p.ID}
			},
		}),
	}
	cmd.Flags().BoolVar(&invited, "by-room-invitation", false, "only accounts created by an invitation to a room")
	cmd.Flags().StringVar(&unconfirmed, "unconfirmed-since", "", "only linked users without a single sign-on since: an age such as 30d, or a time")
	return cmd
}

func newPeopleShowCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "show PERSON",
		Short: "Show a user",
		Example: `  signalbox users show ben@example.com
  signalbox users show operator@localhost --json`,
		ValidArgsFunction: cli.CompleteEach(opts.CompletePeople()),
		RunE: cli.RunOn(opts, findPerson, func(ctx context.Context, c *cli.Client, id string, _ []string) error {
			var p cli.Record[shape.Person]
			if err := c.Get(ctx, cli.APIPath("people", id), nil, &p); err != nil {
				return err
			}
			return showPerson(opts, p)
		}),
	}
}

func showPerson(o *cli.Options, p cli.Record[shape.Person]) error {
	return o.Print(cli.Doc("person", p), func() error {
		facts := [][2]string{{"name", p.V.Name}, {"email", p.V.Email}, {"id", p.V.ID}, {"role", p.V.Role},
			{"kind", p.V.Kind}, {"state", personState(p.V)}, {"disabled", o.Out.When(p.V.DisabledAt)},
			{"created", o.Out.When(&p.V.CreatedAt)}, {"updated", o.Out.When(&p.V.UpdatedAt)}}
		return o.Out.Facts(append(facts, ssoFacts(o, p.V)...)...)
	})
}

// personRoles are the roles of people (not of API keys).
var personRoles = []string{"guest", "user", "admin"}

func newPeopleCreateCommand(opts *cli.Options) *cobra.Command {
	var (
		name, role   string
		withPassword bool
	)
	cmd := &cobra.Command{
		Use:   "create EMAIL",
		Short: "Create a user",
		Long: `Create a user. A user without a password or single sign-on cannot sign in, but can own agents and be named
in rooms say --as.

With --password, you are prompted for one, or it is read from the first line of stdin. It is never an argument, which
other users of the machine could see. The admin role can manage everybody's rooms and agents.`,
		Example: `  signalbox users create ben@example.com --name Ben
  signalbox users create ada@example.com --name Ada --role admin --password < ada.password`,
		RunE: func(cmd *cobra.Command, args []string) error {
			body := shape.NewUser{Email: args[0], Name: name, Role: role}
			if name == "" {
				body.Name, _, _ = strings.Cut(args[0], "@")
			}
			c := opts.Client()
			if err := c.Err(); err != nil {
				return err
			}
			if withPassword {
				var err error
				if body.Password, err = readPassword(opts, args[0]); err != nil {
					return err
				}
			}
			var p cli.Record[shape.Person]
			if err := c.Post(cmd.Context(), "/people", body, &p); err != nil {
				return err
			}
			return showPerson(opts, p)
		},
	}
	cmd.Flags().StringVar(&name, "name", "", "name shown in rooms (default: the email's part before @)")
	role = "user"
	cli.OneOfVar(cmd, &role, "role", personRoles, "guest, user or admin")
	cmd.Flags().BoolVar(&withPassword, "password", false, "set a password: prompt for it, or read the first line of stdin")
	opts.AddIfMissing(cmd, func(args []string) cli.Target { return userTarget(opts, args[0]) })
	return cmd
}

func readPassword(o *cli.Options, whose string) (string, error) {
	return o.ReadHidden("password", "Password for "+cli.OneLine(whose)+": ", true)
}

func newPeoplePasswordCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "password PERSON",
		Short: "Set a user's password and end their sessions",
		Long: `Set a user's password and end their sessions. You are prompted for it, or it is read from the first line of stdin.
It is never an argument, which other users of the machine could see.`,
		Example: `  signalbox users password ben@example.com
  signalbox users password ben@example.com < ben.password`,
		ValidArgsFunction: cli.CompleteEach(opts.CompletePeople()),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, id, err := opts.Find(cmd.Context(), cli.KindPerson, args[0])
			if err != nil {
				return err
			}
			password, err := readPassword(opts, args[0])
			if err != nil {
				return err
			}
			body := shape.SetUserPassword{Password: password}
			if err := c.Do(cmd.Context(), http.MethodPut, cli.APIPath("people", id, "password"), nil, body, nil); err != nil {
				return err
			}
			opts.Out.Tell("password of %s set", cli.OneLine(args[0]))
			return reviewKeys(opts, cmd, c, id, cli.Doc("person_id", id).With("password_set", true))
		},
	}
}

func newPeopleRoleCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "role PERSON ROLE",
		Short: "Set a user's role in rooms: guest, user or admin",
		Long: `Set a user's role in rooms. A guest reads and posts in the rooms they are in and changes nothing; their room agents are
refused. A user also sees and changes public rooms, and has rooms and agents of their own. An admin manages all of them.`,
		Example: `  signalbox users role ben@example.com admin
  signalbox users role ben@example.com user --json`,
		ValidArgsFunction: cli.CompleteEach(opts.CompletePeople(), cli.Words(personRoles...)),
		RunE: func(cmd *cobra.Command, args []string) error {
			return changePerson(opts, cmd, args[0], http.MethodPut, "role", shape.SetUserRole{Role: args[1]})
		},
	}
}

// changePerson asks for a change and shows the person.
func changePerson(o *cli.Options, cmd *cobra.Command, arg, method, what string, body any) error {
	c, id, err := findPerson(cmd.Context(), o, arg)
	if err != nil {
		return err
	}
	var p cli.Record[shape.Person]
	if err := c.Do(cmd.Context(), method, cli.APIPath("people", id, what), nil, body, &p); err != nil {
		return err
	}
	return showPerson(o, p)
}

func newPeopleDisableCommand(opts *cli.Options) *cobra.Command {
	var heir string
	var offer cli.DisableOffer
	cmd := &cobra.Command{
		Use:   "disable PERSON",
		Short: "Disable a user, along with their keys and agents",
		Long: `Block a user from signing in and end their sessions. Their agents are disconnected, and their agents and registration keys
are rejected until the user is enabled again. Their rooms and messages are kept.

With --hand-over-to, the agents and registration keys keep working with the permissions of their new owner. The keys do not
change: rotate or revoke any that the disabled user still has.

` + cli.SetupsHelp,
		Example: `  signalbox users disable ben@example.com
  signalbox users disable ben@example.com --also-disable notification_channel,schedule
  signalbox users disable ben@example.com --hand-over-to operator@localhost --json`,
		ValidArgsFunction: cli.CompleteEach(opts.CompletePeople()),
		RunE: func(cmd *cobra.Command, args []string) error {
			var query shape.HandOverQuery
			if cmd.Flags().Changed("hand-over-to") {
				_, id, err := opts.Find(cmd.Context(), cli.KindPerson, heir)
				if err != nil {
					return err
				}
				query.HandOverTo = shape.UUID(id)
			}
			c, id, err := opts.Find(cmd.Context(), cli.KindPerson, args[0])
			if err != nil {
				return err
			}
			owned := listBelongings(cmd.Context(), c, id) // now, since a hand-over mixes them with the heir's
			var p cli.Record[shape.Person]
			if err := c.Do(cmd.Context(), http.MethodPost, cli.APIPath("people", id, "disable"), bind.Values(query), nil, &p); err != nil {
				return err
			}
			if !opts.JSON {
				if err := showPerson(opts, p); err != nil {
					return err
				}
			}
			if query.HandOverTo == "" {
				owned.sayStopped(opts, id)
			} else {
				owned.sayHandedOver(opts, heir)
			}
			opts.Warn(p.V.Warnings)
			return offer.Run(cmd.Context(), opts, c, cli.APIPath("people", id)).Finish(opts, cli.Doc("person", p))
		},
	}
	offer.Add(cmd)
	cli.NameVar(cmd, &heir, "hand-over-to", "who gets their agents and registration keys: email, name or id", opts.CompletePeople())
	return cmd
}

func newPeopleEnableCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "enable PERSON",
		Short: "Enable a disabled user and their agents",
		Example: `  signalbox users enable ben@example.com
  signalbox users enable ben@example.com --json`,
		ValidArgsFunction: cli.CompleteEach(opts.CompletePeople()),
		RunE: func(cmd *cobra.Command, args []string) error {
			return changePerson(opts, cmd, args[0], http.MethodPost, "enable", nil)
		},
	}
}

func personState(p shape.Person) string {
	switch {
	case p.Suspension != "":
		return "suspended"
	case p.DisabledAt != nil:
		return "disabled"
	case !p.HasSignIn():
		return "no password"
	}
	return "active"
}
