package console

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
	"signalbox/transport/notifysend"
)

var channelKinds = []option{
	{Value: "service", Label: "Chat or push", Help: "Slack, Discord, Teams, Telegram, Matrix, ntfy, Gotify, PagerDuty and more"},
	{Value: "email", Label: "E-mail", Help: "Through your mail server"},
	{Value: "webhook", Label: "Webhook", Help: "Signed JSON, posted to your own endpoint"},
	{Value: "room", Label: "Room", Help: "A thread in one of your rooms, where an agent can investigate"},
}

// channelSettings are the inputs for a kind's settings, named as the API names them in errors.
func channelSettings(kind string) []field {
	ca := field{Name: "settings.ca", Label: "Trusted certificates", Kind: "textarea", Advanced: true,
		Help: "In PEM, for a receiver without a public certificate."}
	switch kind {
	case "service":
		return []field{{Name: "settings.url", Label: "Service URL", Required: true, Placeholder: "ntfy://ntfy.sh/TOPIC",
			Help:    "In Shoutrrr’s format. Start typing a service’s name to see its form.",
			Options: options(notifysend.ServiceForms()...)}, ca}
	case "room":
		return []field{{Name: "settings.room", Label: "Room", Required: true,
			Help: "A room that you are in. Its members can read the notifications, even without access to this project."},
			{Name: "settings.mention", Label: "Agent to mention", Help: "An agent in the room that you may address. Leave empty for none."}}
	case "webhook":
		return []field{{Name: "settings.url", Label: "URL", Kind: "url", Required: true, Placeholder: "https://hooks.example.com/signalbox"},
			{Name: "settings.secret", Label: "Signing secret", Kind: "password", Autocomplete: "new-password",
				Help: "Leave empty to generate a new one."}, ca}
	case "email":
		return []field{
			{Name: "settings.to", Label: "To", Required: true, Help: "Separate addresses with commas."},
			{Name: "settings.from", Label: "From", Required: true, Placeholder: "signalbox@example.com"},
			{Name: "settings.host", Label: "Mail server", Required: true, Placeholder: "mail.example.com"},
			{Name: "settings.security", Label: "Encryption", Kind: "select", Options: []option{{Label: "STARTTLS (port 587)"},
				{Value: "tls", Label: "TLS (port 465)"}, {Value: "none", Label: "None (port 25)"}}},
			{Name: "settings.username", Label: "User name"},
			{Name: "settings.password", Label: "Password", Kind: "password", Autocomplete: "new-password"},
			{Name: "settings.port", Label: "Port", Kind: "number", Advanced: true},
			{Name: "settings.ehlo", Label: "EHLO name", Advanced: true, Help: "The host name to greet the server with."}, ca}
	}
	return nil
}

// suggestRoomSettings offers the names of rooms and agents in the fields that take one.
func (v *visit) suggestRoomSettings(f *form) error {
	lists := map[string]string{"settings.room": "/rooms", "settings.mention": "/room-agents"}
	for i, field := range f.Fields {
		if lists[field.Name] == "" {
			continue
		}
		var all []shape.Named
		if err := v.getIfAllowed(lists[field.Name], &all); err != nil {
			return err
		}
		for _, one := range all {
			f.Fields[i].Options = append(f.Fields[i].Options, options(one.Name)...)
		}
	}
	return nil
}

// channelExample is a command that adds a channel of the kind.
func (v *visit) channelExample(kind string) string {
	return v.cliWith("notifications channels create ops --kind " + kind + " " + map[string]string{
		"service": "--url-file FILE",
		"email":   "--host mail.example.com --from signalbox@example.com --to ops@example.com",
		"room":    "--room plaza",
		"webhook": "--url https://hooks.example.com/signalbox",
	}[kind])
}

// typedSettings reads the settings that were filled in.
func (v *visit) typedSettings(f *form) (settings map[string]any, err error) {
	settings = map[string]any{}
	for i, field := range f.Fields {
		name, isSetting := strings.CutPrefix(field.Name, "settings.")
		switch value := v.value(field.Name); {
		case !isSetting || value == "":
		case field.Kind == "password": // its spaces count, and a form that is refused comes back without it
			settings[name], f.Fields[i].Help = v.PostForm.Get(field.Name), "Enter it again."
		case field.Kind == "number":
			if settings[name], err = strconv.Atoi(value); err != nil {
				return nil, fault.Field(field.Name, "must be a whole number")
			}
		case name == "to":
			settings[name] = []string{value}
		default:
			settings[name] = value
		}
	}
	return settings, nil
}

type channelRow struct {
	shape.Channel
	Rules int // that send to it
	Last  *deliveryRow
}

func (c channelRow) State() string {
	switch {
	case !c.IsEnabled:
		return "disabled"
	case c.IsFailing:
		return "failing"
	}
	return "enabled"
}

func (c channelRow) Destination() string { return labelOf(channelKinds, c.Kind) + " · " + c.Target }

func (s *notifySetup) channelOptions() (out []option) {
	for _, c := range s.Channels {
		o := option{Value: c.ID, Label: c.Name, Help: c.Destination()}
		if !c.IsEnabled {
			o.Label += " (disabled)"
		}
		out = append(out, o)
	}
	return out
}

func channelsPage(v *visit, s *notifySetup) (*page, error) {
	data := struct {
		*notifySetup
		Address shape.Address
	}{notifySetup: s}
	if err := v.get("/address", &data.Address); err != nil {
		return nil, err
	}
	return v.notificationsTab(s, "channels", data, v.cli("notifications", "channels", "list"), s.AddChannel), nil
}

// chooseChannelKind is the first step of adding a channel. next is the page to go on to afterwards, if any.
func (v *visit) chooseChannelKind(text, next string) *form {
	kinds := slices.Clone(channelKinds)
	for i, k := range kinds {
		kinds[i].Value = query(v.projectURL("notifications", "channels", "new"), "kind", k.Value, "next", next)
	}
	return &form{Title: "Add a channel", Text: []string{text}, View: "channel-kinds", Data: kinds, Cancel: v.projectURL("notifications", "channels")}
}

func newChannelForm(v *visit, s *notifySetup) (*form, error) {
	kind := v.value("kind")
	settings := channelSettings(kind)
	if settings == nil {
		return v.chooseChannelKind("Where should notifications go?", ""), nil
	}
	f := &form{Title: "Add a channel: " + labelOf(channelKinds, kind), Text: []string{"Settings are stored encrypted and are not shown again."},
		Fields: append([]field{{Name: "name", Label: "Name", Placeholder: "ops", Required: true}}, settings...),
		Verb:   "Add channel", Cancel: v.projectURL("notifications", "channels"), CLI: v.channelExample(kind)}
	if len(s.Channels)+len(s.Rules) == 0 {
		f.Fields = append(f.Fields, field{Name: "add_default_rule", Label: "Send everything that needs attention", Kind: "checkbox", Value: "true",
			Help: "Adds one rule for outages, new kinds of failure and data at risk, in all projects and planes that you can see."})
	}
	f.Do = func() (*page, error) {
		body := shape.NewChannel{Name: v.value("name"), Kind: kind, AddDefaultRule: v.value("add_default_rule") != ""}
		return v.saveChannel(http.MethodPost, v.api("notifications", "channels"), f, &body, &body.Settings)
	}
	if kind == "email" {
		return v.askAgain(f, "")
	}
	return f, v.suggestRoomSettings(f)
}

// saveChannel sends body with the settings, if any were typed.
func (v *visit) saveChannel(method, at string, f *form, body any, bodySettings *json.RawMessage) (*page, error) {
	settings, err := v.typedSettings(f)
	if err != nil {
		return nil, err
	}
	if len(settings) > 0 {
		if *bodySettings, err = json.Marshal(settings); err != nil {
			return nil, err
		}
	}
	var c shape.MadeChannel
	save := func() error { return v.call(method, at, body, &c) }
	if len(settings) > 0 && slices.ContainsFunc(f.Fields, func(x field) bool { return x.Name == "settings.host" }) {
		// whoever names the mail server can read the reset links that are sent through it
		err = v.confirmed(save)
	} else {
		err = save()
	}
	if err != nil {
		return nil, err
	}
	next, text := cmp.Or(v.wanted(), f.Cancel), withWarnings("Saved "+c.Name+".", c.Warnings)
	if c.DefaultRule != nil {
		text += " The rule " + c.DefaultRule.Name + " sends it everything that needs attention."
	}
	if c.SigningSecret == nil {
		return done(next, text), nil
	}
	return &page{View: "channel-secret", Title: "Copy the signing secret", Lead: text, Data: struct{ Secret, Next string }{*c.SigningSecret, next}}, nil
}

func (v *visit) channelToChange() (channelRow, error) {
	s, err := v.notifySetupToChange()
	if err != nil {
		return channelRow{}, err
	}
	for _, c := range s.Channels {
		if c.ID == v.PathValue("id") {
			return c, nil
		}
	}
	return channelRow{}, fault.New(fault.NotFound, "there is no such channel")
}

func editChannelForm(v *visit, c channelRow) (*form, error) {
	enabled := field{Name: "is_enabled", Label: "Enabled", Kind: "checkbox", Value: tickedIf(c.IsEnabled),
		Help: "Disabling it marks its waiting messages as failed."}
	f := &form{Title: "Edit " + c.Name, View: "channel-editor", Data: c.Destination(), Verb: "Save channel",
		Fields: []field{{Name: "name", Label: "Name", Value: c.Name, Required: true}, enabled},
		Cancel: v.projectURL("notifications", "channels"), CLI: v.cli("notifications", "channels", "update", short(c.ID), "--name", c.Name)}
	revision := revisionAt(c.UpdatedAt)
	var names []string
	for _, setting := range channelSettings(c.Kind) {
		setting.Revision = revision
		f.Fields = append(f.Fields, unchangedIfEmpty(setting))
		names = append(names, strings.TrimPrefix(setting.Name, "settings."))
	}
	f.Fields = append(f.Fields, field{Name: "replace", Label: "Remove the settings that I left empty", Kind: "checkbox", Advanced: true,
		Revision: revision})
	edited := f.trackEdits(v)
	f.Do = func() (*page, error) {
		body := shape.ChannelPatch{Name: ifEdited(edited("name"), v.value("name")),
			IsEnabled: ifEdited(edited("is_enabled"), v.value("is_enabled") != "")}
		if v.value("replace") == "" {
			body.KeepSettings = names
		}
		return v.saveChannel(http.MethodPatch, v.api("notifications", "channels", c.ID), f, &body, &body.Settings)
	}
	if c.Kind == "email" {
		return v.askAgain(f, "to change the settings")
	}
	return f, v.suggestRoomSettings(f)
}

// unchangedIfEmpty turns the input for a new channel's setting into one for a stored setting.
func unchangedIfEmpty(setting field) field {
	setting.Required, setting.Advanced = false, true
	switch setting.Name {
	case "settings.security":
		setting.Options[0].Value = "starttls"
		setting.Options = slices.Insert(setting.Options, 0, option{Label: "Unchanged"})
	case "settings.secret":
		setting.Help = "If you remove it, a new one is generated."
	case "settings.mention":
		setting.Help = "An agent in the room that you may address."
	}
	return setting
}

func deleteChannelForm(v *visit, c channelRow) (*form, error) {
	f := &form{Title: "Delete " + c.Name + "?", Text: []string{"This deletes the channel, its settings and all its messages, sent or waiting."},
		Confirm: c.Name, Verb: "Delete channel", Danger: true, Cancel: v.projectURL("notifications", "channels"),
		CLI: v.cli("notifications", "channels", "delete", c.Name)}
	if c.Rules > 0 {
		f.Text = append(f.Text, count(c.Rules, "rule uses", "rules use")+
			" it. Its default rule is deleted too, and any other rule that has no other channel will notify nobody.")
	}
	f.Do = v.sending(http.MethodDelete, v.api("notifications", "channels", c.ID), done(f.Cancel, "Deleted "+c.Name+"."))
	return f, nil
}

// testChannel sends a real message. If that fails, its page says why.
func testChannel(v *visit) (*page, error) {
	var n shape.Notification
	if err := v.call(http.MethodPost, v.api("notifications", "channels", v.PathValue("id"), "test"), nil, &n); err != nil {
		return nil, err
	}
	if n.State != "delivered" {
		return goTo(v.projectURL("notifications", n.ID)), nil
	}
	return done(v.projectURL("notifications", "channels"), "The test message was delivered to "+n.ChannelName+"."), nil
}
