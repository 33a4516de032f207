package console

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// selectionFields choose resources, for a batch or a policy. prefix is the API's for them.
func selectionFields(prefix string, s shape.ResourceFilter) []field {
	lines := func(name, label, placeholder, help string, values []string) field {
		return field{Name: prefix + name, Label: label, Kind: "textarea", Placeholder: placeholder, Help: help, Value: strings.Join(values, "\n"),
			Advanced: name != "paths" && len(values) == 0}
	}
	ofTorrents := func(f field) field {
		f.Torrents = true
		return f
	}
	return []field{
		lines("paths", "Content in these directories", "media/finished", "One ROOT/DIRECTORY per line; * matches any part of a name.", s.Paths),
		{Name: prefix + "all", Label: "Or all its content", Kind: "checkbox", Value: tickedIf(s.All)},
		ofTorrents(lines("labels", "With one of these labels", "", "One per line.", s.Labels)),
		ofTorrents(lines("categories", "In one of these categories", "", "One per line.", s.Categories)),
		ofTorrents(lines("trackers", "With one of these trackers", "tracker.example.org", "One host per line; subdomains match too. Of a URL only the host is kept.", s.Trackers)),
		lines("exclude", "Except", "*sample*", "One name or ROOT/DIRECTORY per line. Leaves out whole items, not files in them.", s.Exclude),
	}
}

func (v *visit) selection(prefix string) (s shape.BatchSelection, _ error) {
	s.ResourceFilter = shape.ResourceFilter{All: v.value(prefix+"all") != "", Paths: v.lineValues(prefix + "paths"),
		Labels: v.lineValues(prefix + "labels"), Categories: v.lineValues(prefix + "categories"),
		Trackers: v.lineValues(prefix + "trackers"), Exclude: v.lineValues(prefix + "exclude")}
	if names := v.lineValues(prefix + "names"); names != nil {
		s.Names = bind.Set(&names)
	}
	if !s.All && !s.HasTerms() && !s.Names.Set {
		return s, fault.Field(prefix+"paths", "enter directories, or select all content")
	}
	return s, nil
}

func newBatchForm(v *visit) (*form, error) {
	daemons, err := v.daemonChoices()
	if err != nil {
		return nil, err
	}
	f := &form{Title: "New batch", Cancel: v.url("batches")}
	if len(daemons) == 0 {
		f.Text = []string{"A batch works on the content of a daemon. Connect one first."}
		return f, nil
	}
	f.CLI = cli("batches", "transfer", "SOURCE", "TARGET", "--all", "--dry-run")
	hours := hoursField("hours", "Jobs start only during these hours.")
	hours.Advanced = true
	f.Verb, f.Text = "Preview", []string{"One preview summarizes space and conflicts. It changes nothing."}
	f.Fields = slices.Concat([]field{
		{Name: "operation", Label: "What to do", Kind: "radio", Value: "transfer",
			Options: append(slices.Clone(jobOperationChoices), option{"evict", "Evict", "Move sources that have a verified copy to the trash."})},
		{Name: "source", Label: "From", Kind: "select", Options: daemons, Required: true},
		{Name: "target", Label: "To", Kind: "select", Options: append([]option{{Label: "None"}}, daemons...), Help: "To evict: the daemon that keeps the copies, or none for any."},
	}, selectionFields("select.", shape.ResourceFilter{}), []field{
		{Name: "select.names", Label: "With one of these names", Kind: "textarea", Help: "One name, path or hash per line, in order.", Advanced: true}, hours,
	}, jobOptionFields())
	f.Do = func() (*page, error) {
		operation := v.value("operation")
		job, d, err := v.jobOptions(operation == "move" || operation == "evict")
		if err != nil {
			return nil, err
		}
		body := job.BatchOptions()
		if body.Select, err = v.selection("select."); err != nil {
			return nil, err
		}
		body.Operation, body.Hours = shape.BatchOperation(operation), v.value("hours")
		body.Source, body.Target = shape.UUID(v.value("source")), shape.UUID(v.value("target"))
		if d.Root+d.Dir+d.Category != "" {
			body.Destination = &shape.BatchDestination{Root: d.Root, Dir: optional.Of(d.Dir), Category: d.Category}
		}
		var b shape.Batch
		err = v.call(http.MethodPost, "/batches", body, &b)
		return goTo(v.url("batches", b.ID)), err
	}
	return f, nil
}

func startBatchForm(v *visit, b batchRow) (*form, error) {
	ready := b.Counts["queued"]
	f := &form{Title: "Start this batch?", Text: []string{sentence(b.Title), count(ready.Items, "item") + ", " + size(ready.Bytes) + ". Items with conflicts are left out."},
		Verb: "Queue " + count(ready.Items, "item"), Cancel: v.url("batches", b.ID), CLI: cli("batches", "start", b.ID),
		Do: func() (*page, error) { return changeBatch("start", "The batch is queued.")(v) }}
	if b.Operation == "move" || b.Operation == "evict" {
		var first shape.Page[shape.BatchItem]
		q := shape.BatchItemsQuery{State: "queued", Limit: 1}
		if err := v.get(apiQuery(path("batches", b.ID, "items"), q), &first); err != nil {
			return nil, err
		}
		f.Danger, f.Confirm = true, short(b.ID)
		for _, item := range first.Items {
			f.Confirm = cmp.Or(nameToType(cmp.Or(item.Source, &shape.JobPeer{}).Name), f.Confirm)
		}
		f.Text = append(f.Text, "Each goes to the source's trash once its other copy is verified, and is deleted after the retention period.")
	}
	return f, nil
}

func cancelBatchForm(v *visit, b batchRow) (*form, error) {
	what, line := count(b.cancellable(), "item"), []any{"batches", "cancel", b.ID}
	running := "Running jobs continue."
	if item := v.value("item"); item != "" {
		what, line = "item "+clip(10, item), append(line, item)
	} else if b.evicts() {
		running = "Running items keep their sources. What is in the trash already is purged unless you restore it."
	}
	return &form{Title: "Cancel " + what + "?", Text: []string{sentence(b.Title), running}, Verb: "Cancel " + what,
		Cancel: v.url("batches", b.ID), CLI: cli(line...), Do: func() (*page, error) { return changeBatch("cancel", "Cancelled "+what+".")(v) }}, nil
}

func daemonLimitForm(v *visit) (*form, error) {
	var q shape.ArchiveQueue
	if err := v.get("/archive/queue", &q); err != nil {
		return nil, err
	}
	i := slices.IndexFunc(q.Machines, func(m shape.QueueMachine) bool { return m.DaemonID == v.PathValue("id") })
	if i < 0 {
		return nil, fault.New(fault.NotFound, "there is no such daemon")
	}
	m := q.Machines[i]
	f := &form{Title: "Limit of " + m.Name, Verb: "Save", Cancel: v.url("batches"), CLI: cli("batches", "limit", m.DaemonID, m.Limit),
		Fields: []field{{Name: "jobs", Label: "Concurrent jobs", Kind: "number", Value: plain(m.Limit), Required: true,
			Help: "0 to 32. Jobs that you start individually count, but are never held back."}},
		Do: func() (*page, error) {
			a := amounts{v: v}
			body := shape.DaemonLimit{Jobs: a.whole("jobs")}
			if a.err != nil {
				return nil, a.err
			}
			return done(v.url("batches"), "The limit is saved."), v.call(http.MethodPut, path("daemons", m.DaemonID, "limit"), body, nil)
		}}
	f.trackEdits(v)
	return f, nil
}
