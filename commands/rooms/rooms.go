package rooms

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// NewCommand builds `signalbox rooms`.
func NewCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rooms",
		Short: "Manage rooms and their members, and post and read messages",
		Long: `Manage rooms and their members, and post and read messages.

ROOM is a name, an id or a unique id prefix. You post and own rooms as the built-in operator user;
rooms say --as EMAIL posts as another user.`,
		Example: `  signalbox rooms create plaza --agent build-bot
  signalbox rooms say plaza '@build-bot status?'
  signalbox rooms tail plaza
  signalbox rooms explain plaza:12 --agent build-bot`,
	}
	cmd.AddCommand(newRoomsCreateCommand(opts), newRoomsListCommand(opts), newRoomsShowCommand(opts), newRoomsUpdateCommand(opts),
		newRoomsInviteCommand(opts), newRoomsRemoveCommand(opts),
		newRoomVerbCommand(opts, "archive", "Make a room read-only",
			"Make a room read-only. Members, claims and history are kept; unarchive reopens it."),
		newRoomVerbCommand(opts, "unarchive", "Reopen an archived room", "Reopen an archived room with its members and history."),
		newRoomsDeleteCommand(opts), newRoomsPolicyCommand(opts), newRoomsRolesCommand(opts), newRoomsLinksCommand(opts),
		newRoomsSayCommand(opts), newRoomsTailCommand(opts), newRoomsChatCommand(opts), newRoomsExplainCommand(opts))
	cmd.AddCommand(newRoomsExportCommand(opts), newRoomsOrdersCommand(opts), newRoomsCancelCommand(opts))
	cmd.AddCommand(newRoomsSearchCommand(opts), newRoomsEditMessageCommand(opts), newRoomsDeleteMessageCommand(opts))
	return cmd
}

func newRoomsListCommand(opts *cli.Options) *cobra.Command {
	var archived bool
	var person string
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List rooms",
		Example: `  signalbox rooms list
  signalbox rooms list --archived --json`,
		RunE: cli.RunList(opts, cli.Listing[shape.Room]{
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.Room], error) {
				c := opts.Client()
				query := shape.RoomsQuery{IncludeArchived: archived}
				var err error
				if query.Person, err = c.FindOptional(cmd.Context(), cli.KindPerson, person); err != nil {
					return nil, err
				}
				return cli.FetchAll[shape.Room](cmd.Context(), c, "/rooms", bind.Values(query))
			},
			Header: []string{"NAME", "STATE", "TYPE", "VISIBLE TO", "ITEMS", "CREATED", "ID"},
			Row: func(r shape.Room) []string {
				readers := visibility(r)
				if r.Bridge != nil {
					readers += ", bridged"
				}
				return []string{r.Name, roomState(r), r.ChannelType, readers, cli.Itoa(r.Head),
					opts.Out.When(&r.CreatedAt), r.ID}
			},
		}),
	}
	cmd.Flags().BoolVar(&archived, "archived", false, "include archived rooms")
	cli.NameVar(cmd, &person, "person", "only the rooms that this user is in: email, name or id", opts.CompletePeople())
	return cmd
}

// visibility says who beside the owner may see the room and join it.
func visibility(r shape.Room) string {
	switch {
	case r.ReadVisibility != "public":
		return "owner"
	case r.WriteVisibility != "public":
		return "all, by invitation"
	}
	return "all"
}

func newRoomsShowCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "show ROOM",
		Short: "Show a room with its members, roles, links and instructions",
		Example: `  signalbox rooms show plaza
  signalbox rooms show 0193 --json`,
		ValidArgsFunction: roomThen(opts, nil),
		RunE: cli.RunOn(opts, findRoom, func(ctx context.Context, c *cli.Client, id string, _ []string) error {
			return showRoomOf(ctx, opts, c, id)
		}),
	}
}

func showRoom(o *cli.Options, r cli.Record[shape.RoomDetail]) error {
	return o.Print(cli.Doc("room", r), func() error {
		turnLimit := "none"
		if r.V.TurnLimit > 0 {
			turnLimit = fmt.Sprint(r.V.TurnLimit)
		}
		err := o.Out.Facts(
			[2]string{"name", r.V.Name}, [2]string{"id", r.V.ID}, [2]string{"description", r.V.Description},
			[2]string{"state", roomState(r.V.Room)}, [2]string{"type", r.V.ChannelType}, [2]string{"visible to", visibility(r.V.Room)},
			[2]string{"owner", nameOf(r.V.Owner)}, [2]string{"group", nameOf(r.V.Group)}, [2]string{"items", cli.Itoa(r.V.Head)},
			[2]string{"turn limit", turnLimit}, [2]string{"bridged to", bridgedTo(r.V.Room)}, [2]string{"created", o.Out.When(&r.V.CreatedAt)})
		if err != nil {
			return err
		}
		if err := showMembers(o, r.V.Members); err != nil {
			return err
		}
		rows := make([][]string, 0, len(r.V.People))
		for _, p := range r.V.People {
			rows = append(rows, []string{p.Name, p.Email, cli.YesNo(p.Manager), o.Out.When(&p.JoinedAt), cli.YesNo(p.Guest)})
		}
		if err := o.Out.Section([]string{"PERSON", "EMAIL", "MANAGER", "JOINED", "GUEST"}, rows); err != nil {
			return err
		}
		if len(r.V.Roles) > 0 {
			o.Out.Text("")
			if err := showRoles(o, r.V.Roles); err != nil {
				return err
			}
		}
		if len(r.V.Links) > 0 {
			o.Out.Text("")
			if err := showLinks(o, r.V.Links); err != nil {
				return err
			}
		}
		if r.V.Instructions != "" {
			o.Out.Text("\nInstructions:\n%s", cli.Printable(r.V.Instructions))
		}
		return nil
	})
}

// whoWord says of whom a room agent takes messages, in the words of tables: REACHED BY is who reaches it as things are now, which
// is nobody while it has no connection.
func whoWord(who string) string {
	switch who {
	case "owner":
		return "its owner"
	case "some":
		return "some (see policy)"
	}
	return who
}

func showMembers(o *cli.Options, members []shape.Member) error {
	rows := make([][]string, 0, len(members))
	for _, m := range members {
		rows = append(rows, []string{m.Name, cli.Dash(cli.Text(m.Alias)), m.Status, whoWord(m.ReactsTo), cli.Dash(cli.Text(m.Role)), cli.YesNo(m.Listening),
			o.Out.When(&m.JoinedAt)})
	}
	if err := o.Out.Section([]string{"AGENT", "ALIAS", "STATUS", "REACHED BY", "ROLE", "HEARS JOINS", "JOINED"}, rows); err != nil {
		return err
	}
	for _, m := range members {
		adviseDeaf(o, m.Name, m.Deaf)
	}
	return nil
}

// adviseDeaf says on stderr why an agent would not react.
func adviseDeaf(o *cli.Options, name string, reasons []shape.DeafReason) {
	for _, r := range reasons {
		o.Out.Say("%s: %s", cli.OneLine(name), cli.OneLine(r.Text))
	}
}

func nameOf(n *shape.Named) string {
	if n == nil {
		return ""
	}
	return cmp.Or(n.Name, n.ID)
}

// roomFlags are the settable fields of a room; only flags that were given are sent.
type roomFlags struct {
	name, description, instructions, channel, read, write, group string
	turnLimit                                                    int
}

func (f *roomFlags) add(cmd *cobra.Command) {
	visibilities := []string{"public", "private"}
	cmd.Flags().StringVar(&f.description, "description", "", "what the room is for")
	cmd.Flags().StringVar(&f.instructions, "instructions", "", "instructions sent to agents when they connect to the room; @FILE reads a file")
	cmd.Flags().StringVar(&f.group, "group", "", "name or id of an existing group; agents create groups with create_room_group; \"\": none")
	cli.OneOfVar(cmd, &f.read, "read", visibilities,
		"who may read: public or private (its members and admins); a new room is public, unless it is channel_private")
	cli.OneOfVar(cmd, &f.write, "write", visibilities,
		"who may join it and invite, not who may post: public or private (its owner, managers and admins)")
}

func (f *roomFlags) patch(cmd *cobra.Command) (shape.RoomPatch, error) {
	instructions, err := cli.TextOrFile("--instructions", f.instructions)
	return shape.RoomPatch{Name: cli.IfChanged(cmd, "name", f.name), Description: cli.IfChanged(cmd, "description", f.description),
		Instructions: cli.IfChanged(cmd, "instructions", instructions), Group: cli.IfChanged(cmd, "group", f.group),
		ReadVisibility: cli.IfChanged(cmd, "read", f.read), WriteVisibility: cli.IfChanged(cmd, "write", f.write),
		TurnLimit: cli.IfChanged(cmd, "turn-limit", f.turnLimit)}, err
}

func newRoomsCreateCommand(opts *cli.Options) *cobra.Command {
	var (
		flags          roomFlags
		agents, people []string
		listening      bool
	)
	channels := []string{"channel_public", "channel_private"}
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a room and add agents and users",
		Long: `Create a room. The operator user owns it and is its first member.

Agents receive every message from now on; each agent's own policy decides who may address it (rooms policy).`,
		Example: `  signalbox rooms create plaza --agent build-bot --agent review-bot
  signalbox rooms create ops --type channel_private --person ben@example.com
  signalbox rooms create docs --instructions @docs-room.md --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			instructions, err := cli.TextOrFile("--instructions", flags.instructions)
			if err != nil {
				return err
			}
			c := opts.Client()
			agentIDs, err := c.FindAll(cmd.Context(), cli.KindRoomAgent, agents)
			if err != nil {
				return err
			}
			personIDs, err := c.FindAll(cmd.Context(), cli.KindPerson, people)
			if err != nil {
				return err
			}
			if err := confirmNamesake(cmd.Context(), opts, c, args[0]); err != nil {
				return err
			}
			body := shape.NewRoom{Name: args[0], Description: flags.description, Instructions: instructions, ChannelType: flags.channel,
				ReadVisibility: flags.read, WriteVisibility: flags.write, Group: flags.group, Listening: listening,
				AgentIDs: shape.UUIDs(agentIDs), PersonIDs: shape.UUIDs(personIDs)}
			var r cli.Record[shape.RoomDetail]
			if err := c.Create(cmd.Context(), "/rooms", body, &r); err != nil {
				return err
			}
			if err := showRoom(opts, r); err != nil {
				return err
			}
			adviseNamesakes(cmd.Context(), opts, c, r.V.ID, r.V.Name)
			return nil
		},
	}
	flags.add(cmd)
	cli.OneOfVar(cmd, &flags.channel, "type", channels,
		strings.Join(channels, " or ")+", which only its members and admins can see (default channel_public)")
	cmd.Flags().StringArrayVar(&agents, "agent", nil, "agent to invite: name, id or unique id prefix; repeatable")
	cmd.Flags().StringArrayVar(&people, "person", nil, "user to add: email, name, id or unique id prefix; repeatable")
	cmd.Flags().BoolVar(&listening, "listening", false, "notify the agents when somebody joins")
	_ = cmd.RegisterFlagCompletionFunc("agent", completeRoomAgents(opts))
	_ = cmd.RegisterFlagCompletionFunc("person", opts.CompletePeople())
	opts.AddIfMissing(cmd, func(args []string) cli.Target { return roomTarget(opts, args[0]) })
	return cmd
}

func newRoomsUpdateCommand(opts *cli.Options) *cobra.Command {
	var flags roomFlags
	cmd := &cobra.Command{
		Use:   "update ROOM",
		Short: "Change a room's name, description, instructions, visibility or turn limit",
		Example: `  signalbox rooms update plaza --description 'where builds are discussed'
  signalbox rooms update plaza --instructions @plaza.md --json`,
		ValidArgsFunction: roomThen(opts, nil),
		RunE: func(cmd *cobra.Command, args []string) error {
			body, err := flags.patch(cmd)
			if err != nil {
				return err
			}
			if body == (shape.RoomPatch{}) {
				return cli.Usagef("nothing to change: give at least one of the flags")
			}
			c, id, err := opts.Find(cmd.Context(), cli.KindRoom, args[0])
			if err != nil {
				return err
			}
			var r cli.Record[shape.RoomDetail]
			if err := c.Do(cmd.Context(), http.MethodPatch, cli.APIPath("rooms", id), nil, body, &r); err != nil {
				return err
			}
			return showRoom(opts, r)
		},
	}
	flags.add(cmd)
	cmd.Flags().StringVar(&flags.name, "name", "", "new name, 1 to 200 characters")
	cmd.Flags().IntVar(&flags.turnLimit, "turn-limit", 0, "how often agents may address each other before a person must post; 0: no limit")
	return cmd
}

// newRoomVerbCommand makes archive and unarchive.
func newRoomVerbCommand(opts *cli.Options, verb, short, long string) *cobra.Command {
	return &cobra.Command{
		Use:               verb + " ROOM",
		Short:             short,
		Long:              long,
		Example:           fmt.Sprintf("  signalbox rooms %s plaza\n  signalbox rooms %s plaza --json", verb, verb),
		ValidArgsFunction: roomThen(opts, nil),
		RunE: cli.RunOn(opts, findRoom, func(ctx context.Context, c *cli.Client, id string, _ []string) error {
			var r cli.Record[shape.RoomDetail]
			if err := c.Post(ctx, cli.APIPath("rooms", id, verb), nil, &r); err != nil {
				return err
			}
			return opts.Print(cli.Doc("room", r), opts.Out.Line("room %s %sd", cli.OneLine(r.V.Name), verb))
		}),
	}
}

func newRoomsDeleteCommand(opts *cli.Options) *cobra.Command {
	var confirm cli.Confirmation
	cmd := &cobra.Command{
		Use:   "delete ROOM",
		Short: "Delete a room with its history",
		Long: `Delete a room and its history. Its members lose access immediately, and their pending events from it are dropped without
a gap being reported. To keep the history, archive the room instead.`,
		Example: `  signalbox rooms delete plaza --yes
  signalbox rooms delete 0193 --yes --json`,
		ValidArgsFunction: roomThen(opts, nil),
		RunE: cli.RunOn(opts, findRoom, func(ctx context.Context, c *cli.Client, id string, args []string) error {
			if err := confirm.Ask(opts, fmt.Sprintf("Delete room %s with its history? This cannot be undone.", args[0])); err != nil {
				return err
			}
			if err := c.Do(ctx, http.MethodDelete, cli.APIPath("rooms", id), nil, nil, nil); err != nil {
				return err
			}
			return opts.Print(cli.Doc("room_id", id).With("deleted", true), opts.Out.Line("room %s deleted", id))
		}),
	}
	confirm.Add(cmd)
	return cmd
}

func roomState(r shape.Room) string {
	if r.ArchivedAt != nil {
		return "archived"
	}
	return "active"
}
