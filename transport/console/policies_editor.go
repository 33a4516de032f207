package console

import (
	"cmp"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/input"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

// policyEditor makes a policy, or changes the one of the path.
func policyEditor(v *visit) (*form, error) {
	daemons, err := v.daemonChoices()
	if err != nil {
		return nil, err
	}
	p := shape.ArchivePolicy{Rule: shape.PolicyRule{Copies: 2, Ignore: new(folder.LitterPatterns())}}
	f := &form{Title: "New policy", Cancel: v.url("policies"), Fields: []field{{Name: "name", Label: "Name", Placeholder: "finished", Required: true}},
		Text: []string{"The routes that it needs are created, and you see its dry run. Nothing is copied until you enable it."}}
	method, at := http.MethodPost, "/archive/policies"
	if v.PathValue("id") != "" {
		if err := v.get(v.policyPath(), &p); err != nil {
			return nil, err
		}
		method, at = http.MethodPut, v.policyPath()
		f = &form{Title: "Edit " + p.Name, Cancel: v.url("policies", p.ID)}
	} else if len(daemons) == 0 {
		f.Fields, f.Text = nil, []string{"A policy keeps copies of what a daemon has. Connect one first."}
		return f, nil
	}
	f.Verb, f.Fields = "Save and show the dry run", append(f.Fields, policyFields(p.Rule, daemons)...)
	edited := everyField
	if method == http.MethodPut {
		edited = f.trackEdits(v)
	}
	if p.Enabled {
		f.Verb, f.Text = "Save", []string{"The policy stays enabled. To see the dry run of a change before it takes effect, disable the policy first."}
		f.Fields = append(f.Fields, field{Name: "confirm", Label: "Save even if the policy could then evict or expire more", Kind: "checkbox"})
	}
	f.Do = func() (*page, error) {
		rule, err := v.policyRule(p.Rule)
		if err != nil {
			return nil, err
		}
		warning := ""
		if !edited("rule.ignore") {
			rule.Ignore = p.Rule.Ignore
		} else if v.PostForm.Has("rule.ignore") {
			rule.Ignore = new([]string)
			*rule.Ignore, warning = typedPatterns(v.PostForm.Get("rule.ignore"), optional.Value(p.Rule.Ignore))
		}
		var body any = shape.ArchivePolicyChange{Rule: rule, Confirm: v.value("confirm") != ""}
		if method == http.MethodPost {
			body = shape.NewArchivePolicy{Name: v.value("name"), Rule: rule}
		}
		if err := v.call(method, at, body, &p); err != nil {
			return nil, err
		}
		// The policy is saved in any case, and its page then shows the plan by what the daemons told last.
		routes, _ := v.createPolicyRoutes(p.ID)
		_ = v.call(http.MethodPost, apiQuery(path("archive", "policies", p.ID, "dry-run"), shape.PolicyPlanQuery{Limit: 1}), nil, nil)
		if p.Enabled {
			return done(v.url("policies", p.ID), strings.TrimSpace("Saved. "+warning+routes)), nil
		}
		return done(v.url("policies", p.ID), "Saved. "+warning+routes+"Review the dry run, then enable the policy."), nil
	}
	return f, nil
}

func policyFields(r shape.PolicyRule, daemons []option) []field {
	ids := func(places []shape.PolicyPlace) (out []string) {
		for _, p := range places {
			out = append(out, string(p.Daemon))
		}
		return out
	}
	span := func(seconds int64) string {
		if seconds == 0 {
			return ""
		}
		return typedSpan(seconds)
	}
	g := optional.Value(r.GiveUp)
	ratio, limit := plain(optional.Of(g.Ratio)), plain(optional.Of(r.RefreshLimitPercent))
	retention, hours := "", hoursField("rule.hours", "Jobs start only during these hours.")
	if g.RetentionSeconds != nil {
		retention = typedSpan(*g.RetentionSeconds)
	}
	hours.Value, hours.Advanced = r.Hours, true
	return slices.Concat([]field{{Name: "rule.source", Label: "Content of", Kind: "select", Options: daemons, Value: string(r.Source), Required: true}},
		selectionFields("rule.select.", r.Select.ResourceFilter), []field{
			{Name: "rule.copies", Label: "Copies to keep", Kind: "number", Value: plain(r.Copies), Required: true, Help: "The source counts until it is evicted."},
			{Name: "rule.on", Label: "Machines that must have a copy", Kind: "checkboxes", Options: daemons, Values: ids(r.On)},
			{Name: "rule.leave_stopped", Label: labelLeaveStopped, Kind: "checkbox", Value: tickedIf(r.LeaveStopped), Torrents: true},
			{Name: "rule.give_up", Label: "Evict the source once there are enough other copies", Kind: "checkbox", Value: tickedIf(r.GiveUp != nil)},
			{Name: "rule.give_up.seeded_seconds", Label: "Evict it only after seeding for", Help: "Such as 30d. Leave empty to evict immediately.", Value: span(g.SeededSeconds),
				Torrents: true},
			{Name: "rule.give_up.ratio", Label: "And only at this ratio or above", Help: "Such as 2. Leave empty for any.", Value: ratio, Torrents: true},
			{Name: "rule.give_up.retention_seconds", Label: "Keep evicted content in the trash for", Placeholder: "7d", Value: retention, Advanced: true},
			{Name: "rule.give_up.allow_library_links", Label: labelLibraryLinks + "; those links stay", Kind: "checkbox",
				Value: tickedIf(g.AllowLibraryLinks), Advanced: true},
			{Name: "rule.give_up.allow_attribute_loss", Label: labelAttributeLoss, Kind: "checkbox", Value: tickedIf(g.AllowAttributeLoss), Advanced: true},
			{Name: "rule.to", Label: "Further copies may go to", Kind: "checkboxes", Options: daemons, Values: ids(r.To), Help: "None means wherever a route leads.", Advanced: true},
			{Name: "rule.refresh", Label: labelRefreshCopies, Kind: "checkbox", Value: tickedIf(r.Refresh), Advanced: true},
			{Name: "rule.refresh_limit_percent", Label: "Hold updates above this percentage", Kind: "number", Placeholder: "30", Value: limit,
				Help: "If more of the files are removed or replaced at once, the copy waits for your approval.", Advanced: true},
			{Name: "rule.thinning", Label: "Old versions", Kind: "select", Value: cmp.Or(r.Thinning, "new"), Advanced: true,
				Options: []option{{Value: "new", Label: "Thin out in new backups"}, {Value: "on", Label: "Thin out"}, {Value: "off", Label: "Keep forever"}},
				Help:    "Thinning keeps all for two days, daily ones for three months, and monthly ones after that."},
			{Name: "rule.keep_versions_seconds", Label: "Or keep replaced files for", Help: "Such as 90d. Leave empty for the choice above.",
				Value: span(r.KeepVersionsSeconds), Advanced: true},
			{Name: "rule.keep_deleted_seconds", Label: "Keep deleted files for", Help: "Such as 365d. Leave empty to keep their last version forever.",
				Value: span(r.KeepDeletedSeconds), Advanced: true},
			{Name: "rule.ignore", Label: "Ignore these files inside folders", Kind: "textarea", Help: "One pattern per line, as in a .gitignore file. ␍ is a carriage return.",
				Value: folder.ShowPattern(strings.Join(optional.Value(r.Ignore), "\n")), Advanced: true},
			{Name: "rule.max_away_seconds", Label: "The chosen machines or their disks may be away for", Help: "Such as 30d, for a disk in a drawer.",
				Value: span(r.MaxAwaySeconds), Advanced: true},
			{Name: "rule.keep_free_bytes", Label: "Space to keep free at targets", Placeholder: "1GiB", Value: typedSize(uint64(r.KeepFreeBytes)), Advanced: true},
			{Name: "rule.every_seconds", Label: "Rescan every", Placeholder: "1h", Value: span(r.EverySeconds), Advanced: true},
			hours,
		})
}

// policyRule reads the form. Places keep the root and the order that they have in the rule as it was.
func (v *visit) policyRule(was shape.PolicyRule) (r shape.PolicyRule, err error) {
	places := func(name string, before []shape.PolicyPlace) []shape.PolicyPlace {
		kept := slices.DeleteFunc(slices.Clone(before), func(p shape.PolicyPlace) bool { return !slices.Contains(v.PostForm[name], string(p.Daemon)) })
		for _, id := range v.PostForm[name] {
			if !slices.ContainsFunc(kept, func(p shape.PolicyPlace) bool { return string(p.Daemon) == id }) {
				kept = append(kept, shape.PolicyPlace{Daemon: shape.UUID(id)})
			}
		}
		return kept
	}
	a := amounts{v: v}
	r = shape.PolicyRule{Source: shape.UUID(v.value("rule.source")), Copies: a.whole("rule.copies"),
		On: places("rule.on", was.On), To: places("rule.to", was.To),
		Refresh: v.value("rule.refresh") != "", KeepFreeBytes: a.bytes("rule.keep_free_bytes", input.Size), Hours: v.value("rule.hours"),
		EverySeconds: a.seconds("rule.every_seconds"), LeaveStopped: v.value("rule.leave_stopped") != ""}
	if r.Refresh || !was.Refresh { // turning refreshes off drops their settings
		r.RefreshLimitPercent = a.whole("rule.refresh_limit_percent")
		r.KeepVersionsSeconds, r.KeepDeletedSeconds = a.seconds("rule.keep_versions_seconds"), a.seconds("rule.keep_deleted_seconds")
	}
	if r.Refresh {
		r.Thinning = v.value("rule.thinning")
	}
	r.MaxAwaySeconds = a.seconds("rule.max_away_seconds")
	if r.Refresh && r.RefreshLimitPercent == 0 && v.value("rule.refresh_limit_percent") != "" {
		return r, fault.Field("rule.refresh_limit_percent", "must be 1 to 100")
	}
	selected, err := v.selection("rule.select.")
	if err != nil {
		return r, err
	}
	r.Select = shape.PolicySelection(selected)
	if v.value("rule.give_up") == "" {
		if was.GiveUp == nil && v.value("rule.give_up.seeded_seconds")+v.value("rule.give_up.ratio") != "" {
			return r, fault.Field("rule.give_up", "tick this, or empty the conditions below")
		}
		return r, a.err
	}
	r.GiveUp = &shape.PolicyGiveUp{SeededSeconds: a.seconds("rule.give_up.seeded_seconds"), AllowLibraryLinks: v.value("rule.give_up.allow_library_links") != ""}
	r.GiveUp.AllowAttributeLoss = v.value("rule.give_up.allow_attribute_loss") != ""
	a.read("rule.give_up.ratio", "a number such as 1.5", func(text string) (err error) {
		if r.GiveUp.Ratio, err = strconv.ParseFloat(text, 64); math.IsNaN(r.GiveUp.Ratio) || math.IsInf(r.GiveUp.Ratio, 0) {
			return strconv.ErrRange
		}
		return err
	})
	if name := "rule.give_up.retention_seconds"; v.value(name) != "" {
		r.GiveUp.RetentionSeconds = new(a.seconds(name))
	}
	return r, a.err
}
