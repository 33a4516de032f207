package commands

import (
	"cmp"
	"context"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/truncate"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newSessionsCommand(opts *options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "sessions",
		Short: "List and end sessions of the console and the gateway",
		Example: `  signalbox sessions list
  signalbox sessions end 3c1aca06`,
	}
	cmd.AddCommand(newSessionsListCommand(opts), &cobra.Command{
		Use:   "end SESSION",
		Short: "Sign one browser or client out",
		Long:  "Sign one browser or client out. A session is named by its id, a unique id prefix, or the email of a user who has only one.",
		Example: `  signalbox sessions end 3c1aca06
  signalbox sessions end ben@example.com --json`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			return opts.deleteListed(cmd.Context(), "sessions", "session", args[0], "ended")
		},
	})
	return cmd
}

func newSessionsListCommand(opts *options) *cobra.Command {
	var person string
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List who is signed in",
		Example: `  signalbox sessions list
  signalbox sessions list --person ben@example.com --json`,
		RunE: runList(opts, listing[shape.SignIn]{
			fetch: func(cmd *cobra.Command, _ []string) (*page[shape.SignIn], error) {
				c := opts.newClient()
				var id string
				if cmd.Flags().Changed("person") {
					var err error
					if id, err = c.find(cmd.Context(), kindPerson, person); err != nil {
						return nil, err
					}
				}
				return fetchAll[shape.SignIn](cmd.Context(), c, "/sessions", bind.Values(shape.SessionsQuery{PersonID: shape.UUID(id)}))
			},
			header: []string{"WHO", "KIND", "ADDRESS", "CLIENT", "STARTED", "LAST SEEN", "ID"},
			row: func(n shape.SignIn) []string {
				return []string{cmp.Or(optional.Value(n.Email), n.Name), n.Kind, dash(n.SourceIP), dash(truncate.FitRunes(n.UserAgent, 40)),
					opts.out.when(&n.CreatedAt), opts.out.when(&n.LastSeenAt), n.ID}
			},
		}),
	}
	cmd.Flags().StringVar(&person, "person", "", "only this user's: email, name or id")
	_ = cmd.RegisterFlagCompletionFunc("person", opts.completePeople())
	return cmd
}

// deleteListed deletes the item of a list that has the email, or whose id begins with arg.
func (o *options) deleteListed(ctx context.Context, list, kind, arg, did string) error {
	c := o.newClient()
	id, whole := fullID(arg)
	if !whole {
		var all []struct{ ID, Email string }
		if err := c.get(ctx, apiPath(list), nil, &all); err != nil {
			return err
		}
		var ids []string
		for _, one := range all {
			if text := strings.ToLower(arg); text != "" && one.Email == text || len(text) >= 4 && strings.HasPrefix(one.ID, text) {
				ids = append(ids, one.ID)
			}
		}
		switch len(ids) {
		case 0:
			return notFound("no %s %q", kind, arg)
		case 1:
			id = ids[0]
		default:
			return ambiguous(kind, arg, ids)
		}
	}
	if err := c.do(ctx, http.MethodDelete, apiPath(list, id), nil, nil, nil); err != nil {
		return err
	}
	return o.print(newDoc(kind+"_id", id).with(did, true), o.out.line("%s %s %s", kind, id, did))
}
