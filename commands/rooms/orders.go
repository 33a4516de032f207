package rooms

import (
	"context"
	"math"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/human"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// orderLine is an order's status line.
func orderLine(o *shape.Order) string {
	line := "order " + human.ShortID(o.ID) + ": " + o.Label + ". " + o.Summary
	if o.Hold != "" {
		line += " " + o.NextStep
	}
	return cli.OneLine(line)
}

func newRoomsOrdersCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "orders ROOM",
		Short: "List what agents are working on, and what waits for them",
		Example: `  signalbox rooms orders plaza
  signalbox rooms orders plaza --json`,
		ValidArgsFunction: roomThen(opts, nil),
		RunE: cli.RunList(opts, cli.Listing[shape.OrderDetail]{
			Fetch: func(cmd *cobra.Command, args []string) (*cli.Page[shape.OrderDetail], error) {
				c, id, err := opts.Find(cmd.Context(), cli.KindRoom, args[0])
				if err != nil {
					return nil, err
				}
				return cli.OnePage(openOrders(cmd.Context(), c, id))
			},
			Show: func(orders []shape.OrderDetail) error {
				var rows [][]string
				for _, o := range orders {
					state := strings.ToLower(o.Label)
					if o.Place > 0 {
						state += ", place " + cli.Itoa(o.Place)
					}
					rows = append(rows, []string{human.ShortID(o.ID), o.Agent.Name, state, o.Requester.Name, o.Excerpt, cli.Dash(o.Progress)})
				}
				return opts.Out.Table([]string{"ID", "AGENT", "STATE", "REQUESTER", "MESSAGE", "PROGRESS"}, rows)
			},
		}),
	}
}

func openOrders(ctx context.Context, c *cli.Client, roomID string) ([]cli.Record[shape.OrderDetail], error) {
	orders, _, err := cli.List[shape.OrderDetail](ctx, c, cli.APIPath("rooms", roomID, "orders"), url.Values{}, math.MaxInt)
	return orders, err
}

func newRoomsCancelCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "cancel ROOM ORDER",
		Short: "Cancel an order, and those that it has handed on",
		Long: `Cancel an order, and those that it has handed on. ORDER is an id from rooms orders. A running order is "cancelling"
until its runner has stopped the program.`,
		Example: `  signalbox rooms cancel plaza 7f3a09c1
  signalbox rooms cancel plaza 7f3a09c1 --json`,
		ValidArgsFunction: roomThen(opts, nil),
		RunE: cli.RunOn(opts, findRoom, func(ctx context.Context, c *cli.Client, roomID string, args []string) error {
			id, err := findOrder(ctx, c, roomID, args[1])
			if err != nil {
				return err
			}
			var o cli.Record[shape.OrderDetail]
			if err := c.Post(ctx, cli.APIPath("room-orders", id, "cancel"), nil, &o); err != nil {
				return err
			}
			return opts.Print(cli.Doc("order", o), opts.Out.Line("%s", orderLine(&o.V.Order)))
		}),
	}
}

// findOrder resolves an id, or the short id of an open order.
func findOrder(ctx context.Context, c *cli.Client, roomID, arg string) (string, error) {
	if id, ok := cli.FullID(arg); ok {
		return id, nil
	}
	all, err := openOrders(ctx, c, roomID)
	if err != nil {
		return "", err
	}
	switch open := slices.DeleteFunc(cli.Values(all), func(o shape.OrderDetail) bool { return human.ShortID(o.ID) != arg }); len(open) {
	case 0:
		return "", cli.NotFound("this room has no open order %q; rooms orders lists them", arg)
	case 1:
		return open[0].ID, nil
	}
	return "", cli.Usagef("ORDER: several orders begin with %s; take the full id from rooms orders --json", arg)
}
