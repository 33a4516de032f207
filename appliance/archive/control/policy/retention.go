package policy

import "signalbox/appliance/archive/snapshot/retention"

// Thinning says which backups of a policy thin their old versions out.
type Thinning string

// The choices. A policy of release 0.5.0 has none, which is ThinNone.
const (
	ThinNone Thinning = "off"
	// ThinNew is the default. A backup that a destination has already, as from a lost server, keeps its retention.
	ThinNew Thinning = "new"
	ThinAll Thinning = "on"
)

// completeThinning leaves none in a rule that keeps no versions, or keeps them for a time.
func (r *Rule) completeThinning(old *Rule) {
	if r.Thinning == "" && old.Refresh {
		r.Thinning = old.Thinning
	} else if r.Thinning == "" {
		r.Thinning = ThinNew
	}
	switch {
	case r.Thinning == ThinNone || r.KeepVersions != 0 || !r.Refresh:
		r.Thinning = ""
	case r.Thinning == ThinNew && r.KeepDeleted != 0:
		r.Thinning = ThinAll
	}
}

// retention is what the rule itself says. With ThinNew that is nothing.
func (r *Rule) retention() retention.Rule {
	return retention.Rule{Thin: r.Thinning == ThinAll, Versions: r.KeepVersions, Deleted: r.KeepDeleted}
}
