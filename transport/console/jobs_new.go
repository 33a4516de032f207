package console

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/input"
	"signalbox/transport/api/shape"
)

var jobOperationChoices = []option{
	{"transfer", "Copy", "The source stays as it is."},
	{"move", "Move", "Copy, verify, then put the source into its trash."},
	{"refresh", "Refresh", "Update an existing copy from the source. Old versions go to the target's trash."},
	{"adopt", "Adopt", "Verify it where it is, so that another copy may be evicted. Nothing is transferred."},
}

// whatOf names a resource with its daemon in one value.
func whatOf(daemon, resource string) string { return daemon + "/" + resource }

// newJobForm asks what a job is to do, and once that has a preview, whether to start it.
func newJobForm(v *visit) (*form, error) {
	if id := v.value("preview"); id != "" {
		return startJobForm(v, id)
	}
	contents, more, err := v.contentChoices()
	if err != nil {
		return nil, err
	}
	f := &form{Title: "Start a job", Cancel: v.url("jobs")}
	if len(contents) == 0 {
		f.Text = []string{"No daemon has reported any complete content yet. On the Copies page, choose “Rescan”."}
		return f, nil
	}
	var routes []shape.Route
	if err := v.get("/routes", &routes); err != nil {
		return nil, err
	}
	what := field{Name: "what", Label: "Content", Kind: "select", Options: contents, Required: true}
	if more {
		what.Help = "Not here? Find it on the Copies page, and start from there."
	}
	route := field{Name: "route", Label: "To", Kind: "select"}
	for _, r := range routes {
		if slices.ContainsFunc(contents, func(o option) bool { return strings.HasPrefix(o.Value, r.Source.DaemonID) }) {
			route.Options = append(route.Options, option{Value: r.ID, Label: r.Target.Daemon + ", from " + r.Source.Daemon + " by route " + r.Name})
		}
	}
	what.Value, route.Value = firstTrip(contents, routes, v.URL.Query().Has("content"))
	if len(route.Options) == 0 {
		route.Options = []option{{Label: "No route leads from there"}}
	}
	f.Verb, f.Text = "Preview", []string{"The preview changes nothing. You start the job from there."}
	f.Alternative = &link{Label: "To reach another machine, create a route to it", URL: v.url("routes", "new")}
	f.Fields = slices.Concat([]field{what, {Name: "operation", Label: "What to do", Kind: "radio", Options: jobOperationChoices, Value: "transfer"}, route,
		{Name: "files", Label: "Only these files", Kind: "textarea", Placeholder: "**/*.iso", Help: "One pattern per line. Leave empty for all.", Advanced: true}},
		jobOptionFields(), []field{{Name: "policies.conflict", Label: "If a file's name is taken", Kind: "select", Advanced: true,
			Options: []option{{Label: "Default"}, {Value: "fail", Label: "Refuse"}, {Value: "adopt_identical", Label: "Keep it if it is identical"}}}})
	f.takeQuery(v)
	f.Do = func() (*page, error) { return previewJob(v) }
	return f, nil
}

// firstTrip is a copy and a route that fit each other. Among the copies of one content it prefers a machine that has none yet.
func firstTrip(copies []option, routes []shape.Route, oneContent bool) (what, route string) {
	on := func(daemon string) int {
		return slices.IndexFunc(copies, func(o option) bool { return strings.HasPrefix(o.Value, daemon) })
	}
	for _, r := range routes {
		switch i := on(r.Source.DaemonID); {
		case i < 0:
		case !oneContent || on(r.Target.DaemonID) < 0:
			return copies[i].Value, r.ID
		case route == "":
			what, route = copies[i].Value, r.ID
		}
	}
	return what, route
}

// takeQuery fills a form in as its link says. An option that is set is not folded away: it may be a consent.
func (f *form) takeQuery(v *visit) {
	asked := v.URL.Query()
	for i := range f.Fields {
		if field := &f.Fields[i]; asked.Get(field.Name) != "" {
			field.Value, field.Advanced = asked.Get(field.Name), false
		}
	}
}

// contentChoices are the copies that a job may begin with: the one or those of the content in the query, else the first of all.
func (v *visit) contentChoices() (choices []option, more bool, err error) {
	asked := v.URL.Query()
	if daemon, resource, ok := strings.Cut(asked.Get("what"), "/"); ok {
		var d shape.Daemon
		if err := v.get(path("daemons", daemon), &d); err != nil {
			return nil, false, err
		}
		name, err := v.resourceName(daemon, resource)
		return []option{{Value: asked.Get("what"), Label: name + " on " + d.Name}}, false, err
	}
	var found shape.ContentPage
	err = v.get(apiQuery("/copies", shape.CopiesQuery{Text: asked.Get("content"), Limit: pageRows}), &found)
	for _, c := range found.Items {
		for _, x := range c.Copies {
			if x.Complete && x.RottenFiles == 0 {
				choices = append(choices, option{Value: whatOf(x.DaemonID, x.ResourceID), Label: shape.Qualified(clip(50, c.Name), clip(50, c.Qualifier)) + " on " + x.Daemon})
			}
		}
	}
	return choices, found.NextCursor != nil, err
}

// resourceName falls back on the id, for content that is no longer listed.
func (v *visit) resourceName(daemon, resource string) (string, error) {
	var found shape.Matches
	q := shape.ArchiveResolveQuery{Kind: "resource", Daemon: shape.UUID(daemon), Text: resource}
	err := v.getIfAllowed(apiQuery("/archive/resolve", q), &found)
	for _, m := range found.Matches {
		if m.ID == resource {
			return m.Name, nil
		}
	}
	return clip(20, resource), err
}

// jobOptionFields are the options that jobs and batches share.
func jobOptionFields() []field {
	fields := slices.Concat([]field{
		{Name: "destination.root", Label: "Root at the target", Help: "Needed only if it has several content roots."},
		{Name: "destination.dir", Label: labelDir},
		{Name: "destination.category", Label: "Category in the target's torrent client", Help: "Leave empty to keep the source's.", Torrents: true},
		{Name: "stopped", Label: labelLeaveStopped, Kind: "checkbox", Torrents: true},
		{Name: "start", Label: labelStart, Kind: "checkbox", Torrents: true},
		{Name: "accept_drop", Label: labelAcceptDrop, Kind: "checkbox", Help: "They lie at the edges of files that are not requested.", Torrents: true},
		{Name: "copy", Label: labelCopyBytes, Kind: "checkbox"},
		{Name: "policies.verify_level", Label: "Verification", Kind: "select", Options: append([]option{{Label: "Default"}}, options("quick", "standard", "strict")...)},
		{Name: "policies.keep_free_bytes", Label: "Space to keep free at the target", Placeholder: "1GiB"},
	}, giveUpFields())
	for i := range fields {
		fields[i].Advanced = true
	}
	return fields
}

func giveUpFields() []field {
	return []field{
		{Name: "policies.trash_retention_seconds", Label: "Keep evicted content in the trash for", Placeholder: "7d", Help: "From 0s to 90d."},
		{Name: "allow_library_links", Label: labelLibraryLinks + "; those links stay", Kind: "checkbox"},
		{Name: "allow_attribute_loss", Label: labelAttributeLoss, Kind: "checkbox"},
		{Name: "leave_out", Label: "Skip files that cannot be transferred; they stay at the source", Kind: "checkbox"},
	}
}

// jobOptions reads those fields. The destination is apart, since an eviction has none.
func (v *visit) jobOptions(givesUp bool) (*shape.NewPreview, *shape.JobDestination, error) {
	destination := &shape.JobDestination{Root: v.value("destination.root"), Dir: v.value("destination.dir"),
		Category: v.value("destination.category")}
	policies := shape.JobPolicies{VerifyLevel: shape.VerifyLevel(v.value("policies.verify_level")),
		Conflict: shape.ConflictPolicy(v.value("policies.conflict"))}
	a := amounts{v: v}
	switch stopped, start := v.value("stopped") != "", v.value("start") != ""; {
	case stopped && start:
		return nil, nil, fault.Field("start", "cannot be ticked together with “%s”", labelLeaveStopped)
	case stopped:
		policies.Activation = "leave_stopped"
	case start:
		policies.Activation = "start"
	}
	if v.value("copy") != "" {
		policies.StageMethods = []shape.MaterializeMethod{"copy_sparse"}
	}
	if name := "policies.keep_free_bytes"; v.value(name) != "" {
		policies.KeepFreeBytes = new(a.bytes(name, input.Size))
	}
	if name := "policies.trash_retention_seconds"; givesUp && v.value(name) != "" {
		policies.TrashRetentionSeconds = new(shape.TrashRetention(a.seconds(name)))
	}
	body := &shape.NewPreview{Policies: policies.OrNil(), AcceptDrop: v.value("accept_drop") != "", LeaveOut: v.value("leave_out") != "",
		AllowLibraryLinks: givesUp && v.value("allow_library_links") != "", AllowAttributeLoss: givesUp && v.value("allow_attribute_loss") != ""}
	return body, destination, a.err
}

// previewJob has the preview made that the form's values ask for. They stay in its address, so that it can be asked for again.
func previewJob(v *visit) (*page, error) {
	body, err := v.jobRequest()
	if err != nil {
		return nil, err
	}
	var made shape.Preview
	if err := v.call(http.MethodPost, "/job-previews", body, &made); err != nil {
		return nil, err
	}
	asked := url.Values{}
	for name := range v.Form {
		if value := v.value(name); value != "" && !slices.Contains([]string{"request_id", "from", "content"}, name) {
			asked.Set(name, value)
		}
	}
	return goTo(withQuery(v.url("previews", made.ID), asked)), nil
}

func (v *visit) jobRequest() (*shape.NewPreview, error) {
	operation, what := v.value("operation"), v.value("what")
	body, destination, err := v.jobOptions(operation == "move" || operation == "evict")
	if err != nil {
		return nil, err
	}
	var parent shape.Job
	if operation == "evict" { // the job that it rests on comes first
		parent.ID, what, _ = strings.Cut(what, "/")
	}
	source, resource, _ := strings.Cut(what, "/")
	body.Operation, body.Files = shape.PreviewOperation(operation), v.lineValues("files")
	body.Source = shape.JobSource{Daemon: shape.UUID(source), Resource: resource}
	target := source
	switch operation {
	case "evict":
		if err := v.get(path("jobs", parent.ID), &parent); err != nil {
			return nil, err
		}
		body.ParentJob, body.Target.Daemon = shape.UUID(parent.ID), shape.UUID(cmp.Or(parent.Target, &shape.JobPeer{}).DaemonID)
		return body, nil
	case "adopt":
		if err := v.whereItLies(source, resource, destination); err != nil {
			return nil, err
		}
	case "transfer", "move", "refresh":
		var r shape.Route
		if v.value("route") != "" {
			if err := v.get(path("routes", v.value("route")), &r); err != nil {
				return nil, err
			}
		}
		if r.Source.DaemonID != source {
			return nil, fault.Field("route", "must be a route that begins at the daemon with the content")
		}
		target, body.Operation, body.Route = r.Target.DaemonID, "transfer", shape.UUID(r.ID)
		body.EvictAfter, body.Refresh = operation == "move", operation == "refresh"
	default:
		return nil, fault.Field("operation", "must be one of the choices")
	}
	if destination.Root == "" {
		if destination.Root, err = v.onlyContentRoot(target); err != nil {
			return nil, err
		}
	}
	body.Target.Daemon, body.Destination = shape.UUID(target), destination
	return body, nil
}

// whereItLies makes a resource's own place the destination, unless a root is named.
func (v *visit) whereItLies(daemon, resource string, destination *shape.JobDestination) error {
	name, err := v.resourceName(daemon, resource)
	if err != nil || destination.Root != "" {
		return err
	}
	return eachPage(v, path("daemons", daemon, "resources"), shape.ResourcesQuery{Text: name}, func(rows []shape.Resource) bool {
		i := slices.IndexFunc(rows, func(r shape.Resource) bool { return r.ResourceID == resource })
		if i >= 0 {
			destination.Root, destination.Dir = rows[i].Root, cmp.Or(destination.Dir, rows[i].RelativeDir)
		}
		return i >= 0
	})
}

func (v *visit) onlyContentRoot(daemon string) (string, error) {
	_ = v.askDaemon(daemon, "storage") // of one that does not answer, the last report must do
	var storage []shape.Storage
	if err := v.get(path("daemons", daemon, "storage"), &storage); err != nil {
		return "", err
	}
	var roots []string
	for _, s := range storage {
		if s.Kind == "content" {
			roots = append(roots, s.RootID)
		}
	}
	switch len(roots) {
	case 0:
		return "", fault.New(fault.Conflict, "the target has not reported a content root")
	case 1:
		return roots[0], nil
	}
	return "", fault.Field("destination.root", "must be one of %s", strings.Join(roots, ", "))
}
