package console

import (
	"net/http"

	"signalbox/appliance/kit/input"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func routeLimitFields(r shape.Route) []field {
	bandwidth := field{Name: "bandwidth", Label: "Bandwidth", Placeholder: "20MB", Help: "Per second, across all jobs of the route. Leave empty for no limit."}
	bandwidth.Value = typedSize(optional.Value(r.Bandwidth))
	hours := hoursField("hours", "When transfers may run, by the target's clock.")
	hours.Value = plain(r.Hours)
	return []field{bandwidth, hours}
}

// routeLimits reads those of the fields that are to be sent. An empty one removes its limit.
func (v *visit) routeLimits(send func(name string) bool) (limits shape.RouteLimits, _ error) {
	a := amounts{v: v}
	if send("bandwidth") {
		limits.Bandwidth = bind.Set(optional.Of(a.bytes("bandwidth", input.Rate)))
	}
	if send("hours") {
		limits.Hours = bind.Set(optional.Of(v.value("hours")))
	}
	return limits, a.err
}

func newRouteForm(v *visit) (*form, error) {
	daemons, err := v.daemonChoices()
	if err != nil {
		return nil, err
	}
	f := &form{Title: "New route", Cancel: v.url("routes")}
	if len(daemons) < 2 {
		f.Text = []string{"A route leads from one daemon to another. Connect two daemons first."}
		return f, nil
	}
	f.CLI = cli("routes", "create", "NAME", "--from", daemons[0].Label, "--to", daemons[1].Label)
	f.Verb, f.Text = "Create and test", []string{"Each transport is tested with a probe file. Jobs use the best one that works, and fall back if it fails."}
	f.Fields = append([]field{
		{Name: "source", Label: "From", Kind: "select", Options: daemons, Value: daemons[0].Value, Required: true},
		{Name: "target", Label: "To", Kind: "select", Options: daemons, Value: daemons[1].Value, Required: true},
		{Name: "name", Label: "Name", Placeholder: "nas-to-attic", Required: true},
		{Name: "kind", Label: "Kind", Kind: "select", Advanced: true, Options: []option{{Label: "Automatic"}, {Value: "shared_directory", Label: "Shared directory"},
			{Value: "direct", Label: "Direct"}, {Value: "relayed", Label: "Relayed by this server"}}},
		{Name: "source_root", Label: "Outbox root of the source", Help: "Needed only if it has several.", Advanced: true},
		{Name: "target_root", Label: "Receive root of the target", Help: "Needed only if it has several.", Advanced: true},
		{Name: "shared_marker", Label: "Name under which the target knows the source's directory", Advanced: true},
	}, routeLimitFields(shape.Route{})...)
	f.Do = func() (*page, error) {
		limits, err := v.routeLimits(func(name string) bool { return v.value(name) != "" })
		if err != nil {
			return nil, err
		}
		body := shape.NewRoute{Name: v.value("name"), Source: shape.UUID(v.value("source")), Target: shape.UUID(v.value("target")),
			Kind: shape.RouteKind(v.value("kind")), SourceRoot: v.value("source_root"), TargetRoot: v.value("target_root"),
			SharedMarker: v.value("shared_marker"), RouteLimits: limits}
		for _, side := range []string{"source", "target"} {
			_ = v.askDaemon(v.value(side), "storage") // its root may be new; if it does not answer, the last report must do
		}
		var r shape.RouteDetail
		err = v.call(http.MethodPost, "/routes", body, &r)
		return done(v.url("routes", r.ID), withWarnings("The route was created and is being tested.", r.Warnings)), err
	}
	return f, nil
}

func routeLimitsForm(v *visit, r shape.Route) (*form, error) {
	f := &form{Title: "Limits of " + r.Name, Text: []string{"Running transfers adjust once both daemons are online, without losing progress."},
		Fields: routeLimitFields(r), Verb: "Save", Cancel: v.url("routes", r.ID), CLI: cli("routes", "set", r.ID, "--bandwidth", "20MB")}
	edited := f.trackEdits(v)
	f.Do = func() (*page, error) {
		body, err := v.routeLimits(edited)
		if err != nil {
			return nil, err
		}
		var saved shape.RouteDetail
		err = v.call(http.MethodPatch, path("routes", r.ID), body, &saved)
		return done(f.Cancel, withWarnings("The limits are saved.", saved.Warnings)), err
	}
	return f, nil
}

func testRoute(v *visit) (*page, error) {
	id := v.PathValue("id")
	return done(v.url("routes", id), "The route is being tested."), v.call(http.MethodPost, path("routes", id, "test"), nil, nil)
}

func removeRouteForm(v *visit, r shape.Route) (*form, error) {
	return &form{Title: "Remove " + r.Name + "?", Verb: "Remove route", Danger: true, Cancel: v.url("routes", r.ID), CLI: cli("routes", "remove", r.ID),
		Text: []string{"Both daemons remove what they set up for it. No content is touched."},
		Do:   v.sending(http.MethodDelete, path("routes", r.ID), done(v.url("routes"), "The route is removed."))}, nil
}
