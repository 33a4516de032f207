package console

import (
	"net/http"
	"strconv"
	"strings"

	"signalbox/appliance/room"
	"signalbox/transport/api/shape"
)

// orderLine is an order's status line with its buttons.
type orderLine struct {
	shape.Order
	Badge   string
	Actions []action
}

// orderLine keeps Cancel in the same place in every state, since the line changes under the reader's finger. For the same reason
// Run again asks first.
func (v *visit) orderLine(o shape.Order) orderLine {
	line := orderLine{Order: o, Badge: strings.ToLower(o.Label)}
	if !v.may(http.MethodPost, path("room-orders", o.ID, "cancel")) {
		return line
	}
	if o.MayCancel && !o.Stopping {
		line.Actions = []action{{Label: "Cancel", URL: v.roomURL("orders", o.ID, "cancel"), Post: true}}
	}
	if o.MayResume {
		resume := action{Label: "Go on", URL: v.roomURL("orders", o.ID, "resume"), Post: true, Tone: "primary"}
		if o.Hold == string(room.HoldUnconfirmed) {
			resume.Label = "Confirm"
		}
		line.Actions = append(line.Actions, resume)
	}
	if o.MayRepeat {
		line.Actions = []action{{Label: "Run again", URL: query(v.roomURL("orders", o.ID, "repeat"), "thread", v.value("thread"))}}
	}
	return line
}

// changeOrder cancels or resumes an order, and leads back to its message.
func changeOrder(verb string) handler {
	return func(v *visit) (*page, error) {
		var o shape.OrderDetail
		err := v.call(http.MethodPost, path("room-orders", v.PathValue("order"), verb), nil, &o)
		return goTo(atPosition(v.back(v.roomURL()), o.Position)), err
	}
}

func atPosition(url string, position int64) string {
	return url + "#" + strconv.FormatInt(position, 10)
}

func repeatOrderForm(v *visit) (*form, error) {
	var o shape.OrderDetail
	if err := v.get(path("room-orders", v.PathValue("order")), &o); err != nil {
		return nil, err
	}
	back := atPosition(query(v.roomURL(), "thread", v.value("thread")), o.Position)
	return &form{Title: "Ask " + o.Agent.Name + " again?", Verb: "Run again", Cancel: back, Text: []string{"“" + excerpt(o.Excerpt) + "”", o.Summary},
		Do: v.sending(http.MethodPost, path("room-orders", o.ID, "repeat"), goTo(back))}, nil
}

type orderRow struct {
	shape.OrderDetail
	URL  string
	Line orderLine
}

func openOrdersPage(v *visit, r shape.RoomDetail) (*page, error) {
	var orders shape.Page[shape.OrderDetail]
	if err := v.get(firstRows(v.roomAPI("orders"), shape.OrdersQuery{Cursor: shape.UUID(v.value("cursor"))}, pageRows), &orders); err != nil {
		return nil, err
	}
	var rows []orderRow
	for _, o := range orders.Items {
		url := atPosition(query(v.roomURL(), "thread", o.ThreadID), o.Position)
		rows = append(rows, orderRow{OrderDetail: o, URL: url, Line: v.orderLine(o.Order)})
	}
	return &page{View: "room-orders", Data: pageUpTo(v, rows, orders.NextCursor), Title: "Open orders", Live: true, CLI: cli("rooms", "orders", r.ID),
		Crumbs: []link{{Label: "Rooms", URL: v.url("rooms")}, {Label: r.Name, URL: v.roomURL()}}}, nil
}
