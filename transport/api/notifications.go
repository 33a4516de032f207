package api

import (
	"cmp"
	"net/http"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/notify"
	"signalbox/transport"
	"signalbox/transport/api/shape"
)

const groupNotifications = "Notifications"

func notificationRoutes() []route {
	const base, resource = "/projects/{slug}/notifications", "notifications"
	const settings = "`settings`, by kind: webhook `url`, `secret`? (`whsec_` and base64, or 16..256 characters; minted when absent), `ca`? (certificates in PEM that are trusted in place of the system's authorities); " +
		"email `host`, `port`?, `security`? starttls, tls or none, `username`?, `password`?, `from`, `to` (≤20), `ehlo`? (a full host name), `ca`?; service `url`, `ca`?"
	const rule = "`trigger` task_failed, agent_offline, fire_buffered, fire_expired, command_timeout, circuit_breaker, system_trouble, " +
		"job_failed, job_held, daemon_offline, route_broken or automation_stopped; " +
		"`channels` (ids, 1..20); optional `pattern` of names with * and ?, `group_seconds` 10..86400 (300), `is_enabled` (true)"
	return []route{
		{method: "GET", path: base, resource: resource, role: access.Viewer, handle: (*API).listNotifications,
			doc: doc{group: groupNotifications, query: "`state` pending, delivered or dead; `channel_id`, " + pageQuery, answer: "200 list of Notification"}},
		{method: "GET", path: base + "/{id}", resource: resource, role: access.Viewer, handle: (*API).getNotification,
			doc: doc{group: groupNotifications, answer: "200 Notification and `body`, what webhooks carry"}},
		{method: "POST", path: base + "/{id}/retry", resource: resource, write: true, role: access.Operator, handle: (*API).retryNotification,
			doc: doc{group: groupNotifications, answer: "200 Notification, pending again under its id; 409 when it is not dead"}},
		{method: "GET", path: base + "/channels", resource: resource, role: access.Viewer, handle: (*API).listChannels,
			doc: doc{group: groupNotifications, answer: "200 array of NotificationChannel; settings are never shown"}},
		{method: "POST", path: base + "/channels", resource: resource, write: true, role: access.Admin, handle: (*API).createChannel,
			doc: doc{group: groupNotifications, body: "`name`, `kind` webhook, email or service, " + settings + "; optional `is_enabled` (true)",
				answer: "201 NotificationChannel, `warnings`, and `signing_secret` when one was minted, which is shown this once; 409 for a taken name"}},
		{method: "PATCH", path: base + "/channels/{id}", resource: resource, write: true, role: access.Admin, handle: (*API).patchChannel,
			doc: doc{group: groupNotifications, body: "any of `name`, `is_enabled`, `settings` (all of them anew)", answer: "200 as of POST"}},
		{method: "DELETE", path: base + "/channels/{id}", resource: resource, write: true, role: access.Admin, handle: (*API).deleteChannel,
			doc: doc{group: groupNotifications, answer: "204; its messages go with it"}},
		{method: "POST", path: base + "/channels/{id}/test", resource: resource, write: true, role: access.Operator, handle: (*API).testChannel,
			doc: doc{group: groupNotifications, answer: "200 Notification: a real message was sent, and `state` is delivered or dead with " +
				"`last_error`; 20 a minute for each client address, then 429"}},
		{method: "POST", path: base + "/channels/{id}/send", resource: resource, write: true, role: access.Operator, handle: (*API).sendThroughChannel,
			doc: doc{group: groupNotifications, query: "`wait` 0..120 seconds (0) until it is delivered or dead",
				body:   "`text` (≤10000 characters); optional `subject` (≤200; the text's first line)",
				answer: "201 Notification, stored in the outbox; 409 when the channel is off or full; shares the limit of tests"}},
		{method: "GET", path: base + "/rules", resource: resource, role: access.Viewer, handle: (*API).listRules,
			doc: doc{group: groupNotifications, answer: "200 array of NotificationRule"}},
		{method: "POST", path: base + "/rules", resource: resource, write: true, role: access.Admin, handle: (*API).createRule,
			doc: doc{group: groupNotifications, body: "`name`, " + rule, answer: "201 NotificationRule; 409 for a taken name"}},
		{method: "PATCH", path: base + "/rules/{id}", resource: resource, write: true, role: access.Admin, handle: (*API).patchRule,
			doc: doc{group: groupNotifications, body: "any of the fields of POST", answer: "200 NotificationRule"}},
		{method: "DELETE", path: base + "/rules/{id}", resource: resource, write: true, role: access.Admin, handle: (*API).deleteRule,
			doc: doc{group: groupNotifications, answer: "204"}},
	}
}

func showNotification(n *notify.Notification) shape.Notification {
	out := shape.Notification{ID: n.ID.String(), Trigger: string(n.Trigger), RuleName: n.RuleName, ChannelID: n.ChannelID.String(),
		ChannelName: n.ChannelName, Subject: n.Subject, Collected: n.Collected, State: string(n.State), Attempts: n.Attempts,
		NextAttemptAt: maybe(n.NextAttemptAt), LastError: n.LastError, CreatedAt: shape.Time(n.CreatedAt), EndedAt: maybe(n.EndedAt)}
	if n.RuleID != nil {
		id := n.RuleID.String()
		out.RuleID = &id
	}
	return out
}

func (a *API) listNotifications(w http.ResponseWriter, c *call) error {
	q := c.query()
	f := notify.Filter{State: notify.State(q.oneOf("state", string(notify.Pending), string(notify.Delivered), string(notify.Dead))),
		ChannelID: q.id("channel_id")}
	page := a.page(q)
	if err := q.err(); err != nil {
		return err
	}
	return serveList(a, w, c, page, lister[notify.Notification, shape.Notification]{
		read: func(p agent.Page) ([]notify.Notification, error) {
			return a.Notifications.List(c.Context(), c.project.No, f, p)
		},
		show:  showNotification,
		place: func(n *notify.Notification) agent.Cursor { return agent.Cursor{At: n.CreatedAt, ID: n.ID} },
		fixed: true,
	})
}

func (a *API) getNotification(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	n, err := a.Notifications.Get(c.Context(), c.project.No, id)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, shape.NotificationDetail{Notification: showNotification(&n), Body: shape.Opaque{Value: raw(n.Body)}})
}

func (a *API) retryNotification(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	n, err := a.Notifications.Retry(c.Context(), c.who, c.project.No, id)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, showNotification(&n))
}

func showChannel(c *notify.Channel) shape.Channel {
	out := shape.Channel{ID: c.ID.String(), Name: c.Name, Kind: string(c.Kind), Target: c.Target, IsEnabled: c.IsEnabled,
		Failures: c.Failures, RetryAt: nil, CreatedAt: shape.Time(c.CreatedAt), UpdatedAt: shape.Time(c.UpdatedAt)}
	if !c.RetryAt.IsZero() {
		at := shape.Time(c.RetryAt)
		out.RetryAt = &at
	}
	return out
}

func showMade(m *notify.Made) shape.MadeChannel {
	out := shape.MadeChannel{Channel: showChannel(&m.Channel), Warnings: texts(m.Warnings)}
	if !m.Secret.IsZero() {
		text := m.Secret.Reveal()
		out.SigningSecret = &text
	}
	return out
}

func (a *API) listChannels(w http.ResponseWriter, c *call) error {
	all, err := a.Notifications.Channels(c.Context(), c.project.No)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, each(all, showChannel))
}

// maxListed bounds what is read of lists; the service has the rule.
const maxListed = 100

// channelSettings reads the settings of a kind; nil when the body has none or the kind is unknown, which the service refuses.
func (a *API) channelSettings(b *body, name notify.Kind) notify.Settings {
	kind, err := a.Notifications.Kind(name)
	if err != nil {
		return nil
	}
	in := b.within("settings", each(kind.Fields, func(f *notify.Field) string { return f.Name })...)
	if in == nil {
		return nil
	}
	s := notify.Settings{}
	for _, f := range kind.Fields {
		switch {
		case f.Type == notify.NumberField:
			if n := in.int(f.Name); n != nil {
				s[f.Name] = *n
			}
		case f.Type == notify.ListField:
			s[f.Name] = in.texts(f.Name, maxListed)
		case f.Required:
			s[f.Name] = in.required(f.Name)
		default:
			s[f.Name] = optional.Value(in.text(f.Name))
		}
	}
	b.take(in)
	return s
}

func (a *API) createChannel(w http.ResponseWriter, c *call) error {
	b, err := c.body()
	if err != nil {
		return err
	}
	defer b.release()
	b.only("name", "kind", "settings", "is_enabled")
	n := notify.NewChannel{Name: b.required("name"), Kind: notify.Kind(b.required("kind")), IsEnabled: true}
	n.Settings = a.channelSettings(b, n.Kind)
	if on := b.flag("is_enabled"); on != nil {
		n.IsEnabled = *on
	}
	if err := b.err(); err != nil {
		return err
	}
	m, err := a.Notifications.CreateChannel(c.Context(), c.who, c.project.No, n)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusCreated, showMade(&m))
}

func (a *API) patchChannel(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	b, err := c.body()
	if err != nil {
		return err
	}
	defer b.release()
	b.only("name", "settings", "is_enabled")
	var p notify.ChannelPatch
	change(b, "name", b.text, &p.Name)
	change(b, "is_enabled", b.flag, &p.IsEnabled)
	if b.has("settings") { // their form goes by the channel's kind
		all, err := a.Notifications.Channels(c.Context(), c.project.No)
		if err != nil {
			return err
		}
		for _, ch := range all {
			if ch.ID == id {
				p.Settings = access.SetTo(a.channelSettings(b, ch.Kind))
			}
		}
	}
	if err := b.err(); err != nil {
		return err
	}
	m, err := a.Notifications.UpdateChannel(c.Context(), c.who, c.project.No, id, p)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, showMade(&m))
}

func (a *API) deleteChannel(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	if err := a.Notifications.DeleteChannel(c.Context(), c.who, c.project.No, id); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// allowSending limits the messages that callers ask for. The local admin socket has no address and no limit.
func (a *API) allowSending(c *call) error {
	if a.opts.ChannelTests == nil || transport.IsLocalAdmin(c.Context()) {
		return nil
	}
	return a.opts.ChannelTests.Allow(c.who.SourceIP)
}

func (a *API) sendThroughChannel(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	b, err := c.body()
	if err != nil {
		return err
	}
	defer b.release()
	b.only("subject", "text")
	q := c.query()
	subject, text, wait := optional.Value(b.text("subject")), b.required("text"), q.wait()
	if err := cmp.Or(q.err(), b.err()); err != nil {
		return err
	}
	if err := a.allowSending(c); err != nil {
		return err
	}
	n, err := a.Notifications.Send(c.Context(), c.who, c.project, id, subject, text)
	if err != nil {
		return err
	}
	if wait > 0 { // it is stored: an error of the wait would have the caller send it twice
		if later, err := a.Notifications.Await(c.Context(), n, wait); err == nil {
			n = later
		}
	}
	return reply(w, c, http.StatusCreated, showNotification(&n))
}

// testChannel sends a real message.
func (a *API) testChannel(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	if err := a.allowSending(c); err != nil {
		return err
	}
	n, err := a.Notifications.SendTest(c.Context(), c.who, c.project, id)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, showNotification(&n))
}

func showRule(r *notify.Rule) shape.Rule {
	return shape.Rule{ID: r.ID.String(), Name: r.Name, Trigger: string(r.Trigger), Pattern: optional.Of(r.Pattern),
		GroupSeconds: int(r.Group / time.Second), IsEnabled: r.IsEnabled,
		Channels:  each(r.Channels, func(id *uuid.UUID) string { return id.String() }),
		CreatedAt: shape.Time(r.CreatedAt), UpdatedAt: shape.Time(r.UpdatedAt)}
}

func (a *API) listRules(w http.ResponseWriter, c *call) error {
	all, err := a.Notifications.Rules(c.Context(), c.project.No)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, each(all, showRule))
}

var ruleFields = []string{"name", "trigger", "pattern", "group_seconds", "is_enabled", "channels"}

func (a *API) createRule(w http.ResponseWriter, c *call) error {
	b, err := c.body()
	if err != nil {
		return err
	}
	defer b.release()
	b.only(ruleFields...)
	r := notify.Rule{Name: b.required("name"), Trigger: notify.Trigger(b.required("trigger")), Pattern: optional.Value(b.text("pattern")),
		IsEnabled: true, Channels: b.ids("channels", maxListed)}
	if d := b.seconds("group_seconds"); d != nil {
		r.Group = *d
	}
	if on := b.flag("is_enabled"); on != nil {
		r.IsEnabled = *on
	}
	if err := b.err(); err != nil {
		return err
	}
	r, err = a.Notifications.CreateRule(c.Context(), c.who, c.project.No, r)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusCreated, showRule(&r))
}

func (a *API) patchRule(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	b, err := c.body()
	if err != nil {
		return err
	}
	defer b.release()
	b.only(ruleFields...)
	var p notify.RulePatch
	change(b, "name", b.text, &p.Name)
	change(b, "is_enabled", b.flag, &p.IsEnabled)
	change(b, "group_seconds", b.seconds, &p.Group)
	if t := b.text("trigger"); t != nil {
		p.Trigger = access.SetTo(notify.Trigger(*t))
	}
	if b.has("pattern") { // null takes it away
		p.Pattern = access.SetTo(optional.Value(b.text("pattern")))
	}
	if b.has("channels") {
		p.Channels = access.SetTo(b.ids("channels", maxListed))
	}
	if err := b.err(); err != nil {
		return err
	}
	r, err := a.Notifications.UpdateRule(c.Context(), c.who, c.project.No, id, p)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, showRule(&r))
}

func (a *API) deleteRule(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	if err := a.Notifications.DeleteRule(c.Context(), c.who, c.project.No, id); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
