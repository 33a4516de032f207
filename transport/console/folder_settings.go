package console

import (
	"net/http"
	"slices"

	"signalbox/transport/api/shape"
)

// folderSettingsForm has those fields of a backup's policy that say how much it keeps.
func folderSettingsForm(v *visit, p shape.ArchivePolicy) (*form, error) {
	f := &form{Title: "Settings of " + p.Name, Verb: "Save", Cancel: v.url("folders"),
		Alternative: &link{Label: "All settings, such as ignored files", URL: v.url("policies", p.ID, "edit")}}
	for _, x := range policyFields(p.Rule, nil) {
		if slices.Contains([]string{"rule.thinning", "rule.keep_versions_seconds", "rule.keep_deleted_seconds", "rule.every_seconds"}, x.Name) {
			x.Advanced = false
			f.Fields = append(f.Fields, x)
		}
	}
	f.trackEdits(v)
	f.Fields = append(f.Fields, field{Name: "confirm", Label: "Save even if more old versions then expire", Kind: "checkbox"})
	f.Do = func() (*page, error) {
		a, r := amounts{v: v}, p.Rule
		r.Thinning, r.EverySeconds = v.value("rule.thinning"), a.seconds("rule.every_seconds")
		r.KeepVersionsSeconds, r.KeepDeletedSeconds = a.seconds("rule.keep_versions_seconds"), a.seconds("rule.keep_deleted_seconds")
		if a.err != nil {
			return nil, a.err
		}
		return done(f.Cancel, "Saved."), v.call(http.MethodPut, v.policyPath(), shape.ArchivePolicyChange{Rule: r, Confirm: v.value("confirm") != ""}, nil)
	}
	return f, nil
}
