package console

import (
	"net/http"
	"slices"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/notify"
	"signalbox/appliance/trigger"
	"signalbox/transport/api/shape"
)

func notificationRoutes() []route {
	const base = "/p/{slug}/notifications"
	return []route{
		show(base, about((*visit).notifySetup, deliveriesPage)),
		show(base+"/{id}", deliveryPage),
		act(base+"/{id}/retry", retryDelivery),
		show(base+"/channels", about((*visit).notifySetup, channelsPage)),
		dialog(base+"/channels/new", about((*visit).notifySetupToChange, newChannelForm)),
		dialog(base+"/channels/{id}/edit", about((*visit).channelToChange, editChannelForm)),
		dialog(base+"/channels/{id}/delete", about((*visit).channelToChange, deleteChannelForm)),
		act(base+"/channels/{id}/test", testChannel),
		show(base+"/rules", about((*visit).notifySetup, rulesPage)),
		dialog(base+"/rules/new", about((*visit).notifySetupToChange, newRuleForm)),
		dialog(base+"/rules/{id}/edit", editRuleForm),
		dialog(base+"/rules/{id}/delete", deleteRuleForm),
		act(base+"/rules/{id}/enable", switchRule("enable", "disable")),
		act(base+"/rules/{id}/disable", switchRule("disable", "enable")),
	}
}

// notifySetup is a project's channels and rules, and what the visitor may do with them.
type notifySetup struct {
	Slug               string
	Channels           []channelRow
	Rules              []ruleRow
	MayChange, MaySend bool

	AddChannel, AddRule         []action
	ChannelExample, RuleExample string
}

func (v *visit) notifySetup() (*notifySetup, error) {
	channels := v.api("notifications", "channels")
	s := &notifySetup{Slug: v.project.Slug, MayChange: v.may(http.MethodPost, channels),
		MaySend:        v.may(http.MethodPost, channels+path(uuid.Nil, "test")),
		ChannelExample: v.channelExample("webhook")}
	if err := v.get(channels, &s.Channels); err != nil {
		return nil, err
	}
	if err := v.get(v.api("notifications", "rules"), &s.Rules); err != nil {
		return nil, err
	}
	for i, c := range s.Channels {
		var newest shape.Page[*deliveryRow]
		q := shape.NotificationsQuery{ChannelID: shape.UUID(c.ID)}
		q.Limit = 1
		if err := v.get(apiQuery(v.api("notifications"), q), &newest); err != nil {
			return nil, err
		}
		if len(newest.Items) > 0 {
			s.Channels[i].Last = newest.Items[0]
		}
		for j, r := range s.Rules {
			if slices.Contains(r.Channels, c.ID) {
				s.Channels[i].Rules++
				s.Rules[j].To = append(r.To, c.Channel)
			}
		}
	}
	if len(s.Channels) > 0 {
		s.RuleExample = v.cli("notifications", "rules", "create", catchAllName, "--trigger", trigger.NeedsAttention, "--channel", s.Channels[0].Name)
	}
	if s.MayChange {
		s.AddChannel = []action{{Label: "Add channel…", URL: v.projectURL("notifications", "channels", "new"), Icon: "plus", Tone: "primary"}}
		s.AddRule = []action{{Label: "Add rule…", URL: v.projectURL("notifications", "rules", "new"), Icon: "plus", Tone: "primary"}}
	}
	return s, nil
}

// notifySetupToChange is notifySetup for a visitor who may change it.
func (v *visit) notifySetupToChange() (*notifySetup, error) {
	if err := v.need(http.MethodPost, v.api("notifications", "channels")); err != nil {
		return nil, err
	}
	return v.notifySetup()
}

// lead says whether anybody would hear of trouble.
func (s *notifySetup) lead() string {
	var failing []string
	for _, c := range s.Channels {
		if c.State() == "failing" {
			failing = append(failing, c.Name)
		}
	}
	active := len(slices.DeleteFunc(slices.Clone(s.Rules), func(r ruleRow) bool { return !r.IsEnabled || r.Silent() }))
	switch {
	case len(failing) > 0:
		return "Messages are not getting through to " + strings.Join(failing, ", ") + "."
	case active == 0:
		return "No notification rule is active, so only automation rules can notify anybody."
	}
	return count(active, "rule is", "rules are") + " active."
}

// notificationsTab is one of the three tabs.
func (v *visit) notificationsTab(s *notifySetup, view string, data any, command string, actions []action) *page {
	tab := func(label string, below ...any) link {
		to := v.projectURL("notifications") + path(below...)
		return link{Label: label, URL: to, Current: to == v.here()}
	}
	return &page{View: view, Data: data, Title: "Notifications", Lead: s.lead(), CLI: command, Actions: actions, Live: true,
		Tabs: []link{tab("Deliveries"), tab("Channels", "channels"), tab("Rules", "rules")}}
}

var deliveryStates = []option{{Label: "Any"}, {Value: "pending", Label: "pending"}, {Value: "delivered", Label: "delivered"},
	{Value: "dead", Label: "failed"}}

type deliveryRow struct{ shape.Notification }

func (d deliveryRow) Outcome() string { return labelOf(deliveryStates, d.State) }

// Title is the subject without the project's name before it.
func (d deliveryRow) Title() string {
	if _, rest, ok := strings.Cut(d.Subject, "] "); ok {
		return capitalized(rest)
	}
	return capitalized(d.Subject)
}

func deliveriesPage(v *visit, s *notifySetup) (*page, error) {
	channel := oneOf("channel_id", "Channel")
	channel.Options = append(channel.Options, s.channelOptions()...)
	f := v.filters(field{Name: "state", Label: "State", Kind: "select", Options: deliveryStates}, channel)
	l, err := listOf[deliveryRow](v, v.api("notifications"), f.Query)
	if err != nil {
		return nil, err
	}
	data := struct {
		*notifySetup
		Filters filters
		List    list[deliveryRow]
	}{s, f, l}
	command := v.cliWith("notifications list", "state", v.value("state"), "channel", v.value("channel_id"))
	return v.notificationsTab(s, "deliveries", data, command, nil), nil
}

func deliveryPage(v *visit) (*page, error) {
	id := v.PathValue("id")
	if uuid.Validate(id) != nil {
		return v.deliveryByPrefix(id)
	}
	d := struct {
		deliveryRow
		Slug string `json:"-"`
		Body struct {
			Text string
			Data map[string]string
		}
	}{Slug: v.project.Slug}
	if err := v.get(v.api("notifications", id), &d); err != nil {
		return nil, err
	}
	p := &page{View: "delivery", Data: d, Title: "Message to " + d.ChannelName, State: d.Outcome(), Lead: d.lead(), Live: true,
		Crumbs: []link{{Label: "Notifications", URL: v.projectURL("notifications")}}, CLI: v.cli("notifications", "show", id)}
	if d.State == "dead" && v.may(http.MethodPost, v.api("notifications", id, "retry")) {
		p.Actions = append(p.Actions, action{Label: "Retry", URL: v.here() + "/retry", Icon: "rotate-cw", Post: true, Tone: "primary"})
	}
	if d.State != "delivered" && v.may(http.MethodPatch, v.api("notifications", "channels", d.ChannelID)) {
		p.Actions = append(p.Actions, action{Label: "Edit channel…", URL: v.projectURL("notifications", "channels", d.ChannelID, "edit")})
	}
	if about := notify.Page(notify.Trigger(d.Trigger), d.Slug, d.Body.Data); about != "" {
		p.Actions = append(p.Actions, action{Label: "See what happened", URL: v.url() + about[1:], Link: true})
	}
	return p, nil
}

func (d deliveryRow) lead() string {
	switch {
	case d.State == "delivered":
		return "Delivered to " + d.ChannelName + "."
	case d.State == "dead":
		return "Not delivered to " + d.ChannelName + ". " + sentence(d.LastError)
	}
	return "Waiting to be sent to " + d.ChannelName + ". " + sentence(d.LastError)
}

// deliveryByPrefix looks among the newest deliveries, which are those whose short ids a list has just printed.
func (v *visit) deliveryByPrefix(prefix string) (*page, error) {
	var newest shape.Page[shape.Notification]
	if err := v.get(apiQuery(v.api("notifications"), shape.PageQuery{Limit: 500}), &newest); err != nil {
		return nil, err
	}
	found := slices.DeleteFunc(newest.Items, func(n shape.Notification) bool { return !strings.HasPrefix(n.ID, strings.ToLower(prefix)) })
	if len(found) != 1 {
		return nil, fault.New(fault.NotFound, "no single recent notification begins with %q: use the whole id", prefix)
	}
	return goTo(v.projectURL("notifications", found[0].ID)), nil
}

func retryDelivery(v *visit) (*page, error) {
	var n shape.Notification
	if err := v.call(http.MethodPost, v.api("notifications", v.PathValue("id"), "retry"), nil, &n); err != nil {
		return nil, err
	}
	return done(v.projectURL("notifications", n.ID), "Queued for another try."), nil
}
