package api

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/rawjson"
	"signalbox/appliance/notify"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func notificationRoutes() []route {
	return section{title: "Notifications", resource: "notifications", readers: access.Viewer, writers: access.Admin}.of(
		route{at: "GET /projects/{slug}/notifications", id: "listNotifications",
			op:    withQuery[shape.NotificationsQuery, paged[shape.Notification]]((*API).listNotifications),
			about: "List notifications, newest first."},
		route{at: "GET /projects/{slug}/notifications/{id:uuid}", id: "getNotification",
			op: noInput[shape.NotificationDetail]((*API).getNotification), about: "Get a notification with its body."},
		route{at: "POST /projects/{slug}/notifications/{id:uuid}/retry", id: "retryNotification", role: access.Operator,
			op:    noInput[shape.Notification]((*API).retryNotification),
			about: "Retry a notification. It keeps its id; 409 unless it is dead."},
		route{at: "GET /projects/{slug}/notifications/channels", id: "listChannels", op: noInput[[]shape.Channel]((*API).listChannels),
			about: "List notification channels. Their settings are never returned."},
		route{at: "POST /projects/{slug}/notifications/channels", id: "createChannel", status: 201,
			op: withBody[deferred[shape.NewChannel], shape.MadeChannel]((*API).createChannel),
			about: "Create a notification channel. Settings of `webhook`: `url`, optionally `secret` (`whsec_` and base64, or 16 to 256 " +
				"bytes; generated if absent). Of `email`: `host`, `from`, `to` (1 to 20 addresses), optionally `port`, `security` " +
				"(starttls, tls or none), `username`, `password`, `ehlo` (a full host name). Of `service`: `url`. These accept `ca`: up" +
				" to 64 KiB of PEM certificates to trust instead of the system's. Of `room`: `room`, optionally `mention` (an " +
				"agent in it), each a name or id; 403 unless the caller may post there and address the agent. 409 if the name is taken."},
		route{at: "PATCH /projects/{slug}/notifications/channels/{id:uuid}", id: "updateChannel",
			op: withBody[deferred[shape.ChannelPatch], shape.MadeChannel]((*API).patchChannel), about: "Update a notification channel."},
		route{at: "DELETE /projects/{slug}/notifications/channels/{id:uuid}", id: "deleteChannel",
			op: noInput[none]((*API).deleteChannel), about: "Delete a channel with its notifications and its default rule."},
		route{at: "POST /projects/{slug}/notifications/channels/{id:uuid}/test", id: "testChannel", role: access.Operator, also: []int{429},
			op:    noInput[shape.Notification]((*API).testChannel),
			about: "Send a test message. Its `state` is delivered, or dead with `last_error`. Limited to 20 a minute per client address."},
		route{at: "POST /projects/{slug}/notifications/channels/{id:uuid}/send", id: "sendNotification", role: access.Operator,
			status: 201, also: []int{429},
			op: withBoth[deferred[shape.WaitQuery], deferred[shape.NewNotification], shape.Notification]((*API).sendThroughChannel),
			about: "Queue a custom message. `wait` waits until it is delivered or dead. 409 if the channel is disabled or full. Shares " +
				"the rate limit of test messages."},
		route{at: "GET /projects/{slug}/notifications/rules", id: "listNotificationRules", op: noInput[[]shape.Rule]((*API).listRules),
			about: "List notification rules."},
		route{at: "POST /projects/{slug}/notifications/rules", id: "createNotificationRule", status: 201,
			op: withBody[shape.NewNotificationRule, shape.SavedNotificationRule]((*API).createRule),
			about: "Create a notification rule. The trigger `needs_attention` covers everything that needs a person, in all projects and " +
				"planes that the caller may read, and replaces the default rule of its channels. `agent_away` is stored as `agent_offline`. " +
				"409 if the name is taken."},
		route{at: "PATCH /projects/{slug}/notifications/rules/{id:uuid}", id: "updateNotificationRule",
			op:    withBody[deferred[shape.NotificationRulePatch], shape.SavedNotificationRule]((*API).patchRule),
			about: "Update a notification rule."},
		route{at: "DELETE /projects/{slug}/notifications/rules/{id:uuid}", id: "deleteNotificationRule",
			op: noInput[none]((*API).deleteRule), about: "Delete a notification rule."},
	)
}

func showNotification(n *notify.Notification) shape.Notification {
	return shape.Notification{ID: n.ID.String(), Trigger: string(n.Trigger), RuleName: n.RuleName, ChannelID: n.ChannelID.String(),
		ChannelName: n.ChannelName, Subject: n.Subject, Collected: n.Collected, State: string(n.State), Attempts: n.Attempts,
		NextAttemptAt: maybe(n.NextAttemptAt), LastError: n.LastError, CreatedAt: shape.Time(n.CreatedAt), EndedAt: maybe(n.EndedAt),
		RuleID: maybeID(n.RuleID)}
}

func (a *API) listNotifications(c *call, q shape.NotificationsQuery) (paged[shape.Notification], error) {
	f := notify.Filter{State: notify.State(q.State), ChannelID: q.ChannelID.ID()}
	return lister[notify.Notification, shape.Notification]{
		read: func(p agent.Page) ([]notify.Notification, error) {
			page, err := a.Notifications.List(c.Context(), c.project.No, f, p)
			if err != nil {
				return nil, err
			}
			return page, a.Notifications.Redact(c.Context(), c.who, page)
		},
		show:  showNotification,
		place: func(n *notify.Notification) agent.Cursor { return agent.Cursor{At: n.CreatedAt, ID: n.ID} },
		fixed: true,
	}.serve(a, c, q)
}

func (a *API) getNotification(c *call) (shape.NotificationDetail, error) {
	n, err := a.Notifications.Get(c.Context(), c.project.No, c.id("id"))
	if err == nil {
		n, err = a.redactNotification(c, n)
	}
	return shape.NotificationDetail{Notification: showNotification(&n), Body: shape.Opaque{Value: raw(n.Body)}}, err
}

func (a *API) retryNotification(c *call) (shape.Notification, error) {
	n, err := a.Notifications.Retry(c.Context(), c.who, c.project.No, c.id("id"))
	if err == nil {
		n, err = a.redactNotification(c, n)
	}
	return showNotification(&n), err
}

func (a *API) redactNotification(c *call, n notify.Notification) (notify.Notification, error) {
	one := []notify.Notification{n}
	err := a.Notifications.Redact(c.Context(), c.who, one)
	return one[0], err
}

func showChannel(c *notify.Channel) shape.Channel {
	return shape.Channel{ID: c.ID.String(), Name: c.Name, Kind: string(c.Kind), Target: c.Target, IsEnabled: c.IsEnabled,
		IsFailing: c.IsFailing(), Failures: c.Failures, RetryAt: instant(c.RetryAt), CreatedAt: shape.Time(c.CreatedAt), UpdatedAt: shape.Time(c.UpdatedAt)}
}

func showMade(c *call, m *notify.Made) shape.MadeChannel {
	out := shape.MadeChannel{Channel: showChannel(&m.Channel), Warnings: texts(m.Warnings)}
	if !m.Secret.IsZero() {
		text := m.Secret.Reveal()
		out.SigningSecret = &text
	}
	if m.Rule != nil {
		out.DefaultRule = new(showRule(c, m.Rule))
	}
	return out
}

func (a *API) listChannels(c *call) ([]shape.Channel, error) {
	all, err := a.Notifications.Channels(c.Context(), c.project.No)
	return each(all, showChannel), err
}

// settingsStruct is the type that a kind's settings are bound to. Deriving it keeps a new kind of channel out of this package.
func settingsStruct(kind *notify.ChannelKind, keep []string) reflect.Type {
	return reflect.StructOf(each(kind.Fields, func(f *notify.Field) reflect.StructField {
		t, check := reflect.TypeFor[string](), ""
		switch {
		case f.Type == notify.NumberField:
			t = reflect.TypeFor[int]()
		case f.Type == notify.ListField:
			t, check = reflect.TypeFor[[]string](), "max=100"
		case f.Required && !slices.Contains(keep, f.Name):
			check = "required"
		}
		return reflect.StructField{Name: strings.ToUpper(f.Name), Type: t, Tag: reflect.StructTag(fmt.Sprintf("json:%q check:%q", f.Name, check))}
	}))
}

// channelSettings reads the settings of a kind; nil when the body has none or the kind is unknown, which the service refuses.
func (a *API) channelSettings(checks *checks, name notify.Kind, given json.RawMessage, keep ...string) notify.Settings {
	kind, err := a.Notifications.Kind(name)
	if err != nil || given == nil {
		return nil
	}
	bound := reflect.New(settingsStruct(kind, keep))
	checks.withParsed(given, func(v rawjson.Value) {
		if checks.requireObject("settings", v) {
			checks.addNested("settings", bind.Body(v, bound.Interface(), false))
		}
	})
	s := notify.Settings{}
	for i, f := range kind.Fields {
		s[f.Name] = bound.Elem().Field(i).Interface()
	}
	return s
}

func (a *API) createChannel(c *call, body deferred[shape.NewChannel]) (out shape.MadeChannel, err error) {
	in, checks := body.decode()
	n := notify.NewChannel{Name: in.Name, Kind: notify.Kind(in.Kind), IsEnabled: in.IsEnabled == nil || *in.IsEnabled,
		AddsRule: in.AddDefaultRule}
	n.Settings = a.channelSettings(checks, n.Kind, in.Settings)
	if err := checks.err(); err != nil {
		return out, err
	}
	m, err := a.Notifications.CreateChannel(c.Context(), c.who, c.project.No, n)
	return showMade(c, &m), err
}

func (a *API) patchChannel(c *call, body deferred[shape.ChannelPatch]) (out shape.MadeChannel, err error) {
	in, checks := body.decode()
	p := notify.ChannelPatch{Name: setIfGiven(in.Name), IsEnabled: setIfGiven(in.IsEnabled)}
	if checks.Has("settings") {
		channel, err := a.Notifications.Channel(c.Context(), c.project.No, c.id("id"))
		if err != nil {
			return out, cmp.Or(checks.err(), err)
		}
		p.Settings = access.SetTo(a.channelSettings(checks, channel.Kind, in.Settings, in.KeepSettings...))
		p.Keep = in.KeepSettings
	}
	if err := checks.err(); err != nil {
		return out, err
	}
	m, err := a.Notifications.UpdateChannel(c.Context(), c.who, c.project.No, c.id("id"), p)
	return showMade(c, &m), err
}

func (a *API) deleteChannel(c *call) (none, error) {
	return none{}, a.Notifications.DeleteChannel(c.Context(), c.who, c.project.No, c.id("id"))
}

func (a *API) sendThroughChannel(c *call, query deferred[shape.WaitQuery],
	body deferred[shape.NewNotification]) (out shape.Notification, err error) {
	in, checks := body.decode()
	q, err := query.get()
	if err := cmp.Or(checks.unreadable, err, checks.err()); err != nil {
		return out, err
	}
	if err := c.countIn(a.opts.ChannelTests); err != nil {
		return out, err
	}
	n, err := a.Notifications.Send(c.Context(), c.who, c.project, c.id("id"), in.Subject, in.Text)
	if err == nil && q.Wait > 0 { // it is stored, so reporting a failed wait would make the caller send it twice
		if later, err := a.Notifications.Await(c.Context(), n, q.Wait.Duration()); err == nil {
			n = later
		}
	}
	return showNotification(&n), err
}

// testChannel sends a real message.
func (a *API) testChannel(c *call) (shape.Notification, error) {
	if err := c.countIn(a.opts.ChannelTests); err != nil {
		return shape.Notification{}, err
	}
	n, err := a.Notifications.SendTest(c.Context(), c.who, c.project, c.id("id"))
	return showNotification(&n), err
}

func showRule(c *call, r *notify.Rule) shape.Rule {
	return shape.Rule{ID: r.ID.String(), Name: r.Name, Trigger: string(r.Trigger), Pattern: optional.Of(r.Pattern),
		GroupSeconds: int(r.Group / time.Second), IsEnabled: r.IsEnabled, CoversServer: r.CoversServer, ExcludedProjects: r.ExcludedFor(c.who),
		Channels:  each(r.Channels, func(id *uuid.UUID) string { return id.String() }),
		CreatedAt: shape.Time(r.CreatedAt), UpdatedAt: shape.Time(r.UpdatedAt)}
}

func showSavedRule(c *call, r *notify.SavedRule) shape.SavedNotificationRule {
	out := shape.SavedNotificationRule{Rule: showRule(c, &r.Rule)}
	if r.ReplacedDefault {
		out.ReplacedRule = notify.DefaultRuleName
	}
	return out
}

func (a *API) listRules(c *call) ([]shape.Rule, error) {
	all, err := a.Notifications.Rules(c.Context(), c.project.No)
	return each(all, func(r *notify.Rule) shape.Rule { return showRule(c, r) }), err
}

// excludedProjects refuses a project that the caller cannot see as it does one that does not exist.
func (a *API) excludedProjects(c *call, slugs []string) (projects []notify.ExcludedProject, err error) {
	for _, slug := range slugs {
		p, err := a.Access.GetProject(c.Context(), slug, true)
		if err != nil && !fault.Is(err, fault.NotFound) {
			return nil, err
		}
		if err != nil || access.Reaches(c.who, &p.ID) != nil {
			return nil, fault.Field("excluded_projects", "there is no project %.60q that you can see", slug)
		}
		projects = append(projects, notify.ExcludedProject{No: p.No, ID: p.ID, Slug: p.Slug})
	}
	return projects, nil
}

func (a *API) createRule(c *call, in shape.NewNotificationRule) (shape.SavedNotificationRule, error) {
	excluded, err := a.excludedProjects(c, in.ExcludedProjects)
	if err != nil {
		return shape.SavedNotificationRule{}, err
	}
	r, err := a.Notifications.CreateRule(c.Context(), c.who, c.project.No, notify.Rule{
		Name: in.Name, Trigger: notify.Trigger(in.Trigger), Pattern: in.Pattern, Channels: shape.IDs(in.Channels), Excluded: excluded,
		Group: time.Duration(optional.Value(in.GroupSeconds)) * time.Second, IsEnabled: in.IsEnabled == nil || *in.IsEnabled})
	return showSavedRule(c, &r), err
}

func (a *API) patchRule(c *call, body deferred[shape.NotificationRulePatch]) (out shape.SavedNotificationRule, err error) {
	in, checks := body.decode()
	if err := checks.err(); err != nil {
		return out, err
	}
	p := notify.RulePatch{Name: setIfGiven(in.Name), IsEnabled: setIfGiven(in.IsEnabled),
		Trigger: setIfGiven((*notify.Trigger)(in.Trigger)), TakeOver: optional.Value(in.TakeOver)}
	if in.GroupSeconds != nil {
		p.Group = access.SetTo(time.Duration(*in.GroupSeconds) * time.Second)
	}
	if in.Pattern.Set {
		p.Pattern = access.SetTo(optional.Value(in.Pattern.Value))
	}
	if checks.Has("channels") { // null is an empty list, which the service refuses
		p.Channels = access.SetTo(shape.IDs(in.Channels))
	}
	if checks.Has("excluded_projects") {
		excluded, err := a.excludedProjects(c, in.ExcludedProjects)
		if err != nil {
			return out, err
		}
		p.Excluded = access.SetTo(excluded)
	}
	r, err := a.Notifications.UpdateRule(c.Context(), c.who, c.project.No, c.id("id"), p)
	return showSavedRule(c, &r), err
}

func (a *API) deleteRule(c *call) (none, error) {
	return none{}, a.Notifications.DeleteRule(c.Context(), c.who, c.project.No, c.id("id"))
}
