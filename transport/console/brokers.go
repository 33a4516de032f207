package console

import (
	"net/http"
	"slices"
	"strings"

	"signalbox/appliance/agent/engine"
	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

func (v *visit) brokersToChange() (all shape.Brokers, err error) {
	if err = v.need(http.MethodPost, v.api("brokers")); err == nil {
		err = v.get(v.api("brokers"), &all)
	}
	return all, err
}

// brokerToChange returns the broker of the path.
func (v *visit) brokerToChange() (shape.Broker, error) {
	all, err := v.brokersToChange()
	if err != nil {
		return shape.Broker{}, err
	}
	i := slices.IndexFunc(all.Items, func(b shape.Broker) bool { return b.ID == v.PathValue("id") })
	if i < 0 {
		return shape.Broker{}, fault.New(fault.NotFound, "there is no such broker")
	}
	return all.Items[i], nil
}

func newBrokerForm(v *visit, all shape.Brokers) (*form, error) {
	var engines []option
	for _, e := range engine.All() {
		if !slices.ContainsFunc(all.Items, func(b shape.Broker) bool { return b.Engine == e.Name }) {
			engines = append(engines, option{Value: e.Name, Label: e.Title})
		}
	}
	if len(engines) == 0 {
		return &form{Title: "Connect a broker", Text: []string{"Each engine has its broker already."}, Cancel: v.projectURL("queues")}, nil
	}
	f := v.brokerForm(shape.Broker{Engine: engines[0].Value, Control: true}, true,
		field{Name: "engine", Label: "Engine", Kind: "select", Options: engines, Value: engines[0].Value},
		field{Required: true, Help: "As in Celery's broker_url: redis://, rediss://, sentinel://, amqp:// or amqps://."})
	f.Title, f.Verb = "Connect a broker", "Connect"
	f.Do = func() (*page, error) {
		if slices.ContainsFunc(all.Items, func(b shape.Broker) bool { return b.Engine == v.value("engine") }) {
			return nil, fault.New(fault.Conflict, "this engine has a broker already: edit that one")
		}
		return v.saveBroker(shape.Broker{}, everyField)
	}
	return f, nil
}

func editBrokerForm(v *visit, b shape.Broker) (*form, error) {
	f := v.brokerForm(b, b.Events != nil, field{Name: "engine", Kind: "hidden", Value: b.Engine},
		field{Help: "Leave empty to keep " + b.Target + " and its password.", Revision: revisionAt(b.UpdatedAt)})
	f.Title, f.Verb = "Edit the "+b.Engine+" broker", "Save"
	edited := f.trackEdits(v)
	if i := slices.IndexFunc(f.Fields, func(x field) bool { return x.Name == "events" }); i >= 0 && v.URL.Query().Get("events") != "" {
		f.Fields[i].Value = "true" // the link proposes this edit
	}
	f.Do = func() (*page, error) { return v.saveBroker(b, edited) }
	return f, nil
}

func (v *visit) brokerForm(b shape.Broker, events bool, choice, url field) *form {
	url.Name, url.Label, url.Kind, url.Autocomplete = "url", "Broker URL", "password", "new-password"
	f := &form{Cancel: v.projectURL("queues"), CLI: v.cli("brokers", "set", "--engine", b.Engine),
		Text: []string{"Signalbox counts the queues every 10 seconds. The URL is encrypted and never shown again."},
		Fields: []field{choice, url,
			{Name: "key_prefix", Label: "Key prefix", Value: b.KeyPrefix,
				Help: "Redis only: Celery's global_keyprefix, RQ_KEY_PREFIX or Dramatiq's namespace, if you set one."},
			{Name: "queues", Label: "More queues", Kind: "textarea", Value: strings.Join(b.Queues, "\n"), Advanced: true,
				Help: "One per line. RabbitMQ cannot list its queues, so name those that no agent has reported."},
			{Name: "ca", Label: "CA certificates", Kind: "textarea", Advanced: true,
				Help: "PEM, to trust instead of the system's CAs. Enter them again whenever you enter the URL."},
			{Name: "separator", Label: "Separator", Value: b.Separator, Advanced: true, Help: "Redis only: Celery's sep, if it is not recognised."}}}
	if b.Engine == engine.Celery {
		f.Fields = slices.Insert(f.Fields, 2, field{Name: "events", Kind: "checkbox", Value: tickedIf(events), Label: "Listen to Celery’s events",
			Help: "Celery only. Shows tasks, failures and workers without an agent, if the workers run with -E. Arguments are stored, " +
				"with recognizable secrets and email addresses masked."},
			field{Name: "control", Kind: "checkbox", Value: tickedIf(b.Control), Label: "Control Celery’s workers (recommended)",
				Help: "Needs the events. Signalbox then writes to the broker: it asks workers what they do, cancels tasks and sends exact retries."})
		f.CLI = v.cli("brokers", "set", "--events", "--control")
	}
	return f
}

// saveBroker sends the chosen fields of the form. was is zero for a new broker.
func (v *visit) saveBroker(was shape.Broker, chosen func(name string) bool) (*page, error) {
	body := shape.SetBroker{Engine: v.value("engine"), URL: v.secret("url").Reveal(), CA: v.value("ca"),
		KeyPrefix: ifEdited(chosen("key_prefix"), v.value("key_prefix")), Separator: ifEdited(chosen("separator"), v.value("separator"))}
	if body.Engine == engine.Celery {
		body.Events = ifEdited(chosen("events"), v.value("events") != "")
		body.Control = ifEdited(chosen("control"), v.value("control") != "")
	}
	if chosen("queues") {
		body.Queues = append([]string{}, v.lineValues("queues")...)
	}
	var saved shape.Broker
	err := v.call(http.MethodPost, v.api("brokers"), body, &saved)
	switch {
	case saved.Error != nil, saved.Events != nil && saved.Events.Problem != nil:
		return goTo(v.projectURL("queues")), err // which shows the error
	case saved.Events != nil && was.Events == nil:
		return done(v.projectURL("workers"), "Listening to "+saved.Target+". Workers appear within seconds."), err
	}
	return done(v.projectURL("queues"), "Connected to "+saved.Target+"."), err
}

func removeBrokerForm(v *visit, b shape.Broker) (*form, error) {
	f := &form{Title: "Remove the " + b.Engine + " broker?", Verb: "Remove broker", Danger: true, Cancel: v.projectURL("queues"),
		Text: []string{"Signalbox stops reading " + b.Target + " and deletes its URL. Nothing in the broker changes."},
		CLI:  v.cli("brokers", "remove", b.Engine)}
	f.Do = v.sending(http.MethodDelete, v.api("brokers", b.ID), done(f.Cancel, "Removed "+b.Target+"."))
	return f, nil
}
