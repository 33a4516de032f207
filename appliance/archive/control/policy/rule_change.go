package policy

import (
	"bytes"
	"encoding/json"
)

// mayRemoveMore reports whether the rule could evict a source, or expire a version, that the old one would keep. Any difference counts,
// except in the settings that are known not to.
func (r *Rule) mayRemoveMore(old Rule) bool {
	if r.GiveUp == nil && r.KeepVersions == 0 && r.Thinning != ThinAll {
		return false
	}
	old.Hours, old.Every, old.MaxAway, old.KeepFree, old.LeaveStopped = r.Hours, r.Every, r.MaxAway, r.KeepFree, r.LeaveStopped
	if r.GiveUp == nil { // these only decide what is evicted
		old.GiveUp, old.Ignore, old.IgnoreFromTop, old.ReviewEvictions = nil, r.Ignore, r.IgnoreFromTop, r.ReviewEvictions
	}
	if keep := r.retention(); keep.Or(old.retention()) == keep {
		old.KeepVersions, old.KeepDeleted, old.Thinning = r.KeepVersions, r.KeepDeleted, r.Thinning
	}
	// The stored form is compared, in which an empty list equals a missing one.
	was, _ := json.Marshal(old)
	is, _ := json.Marshal(r)
	return !bytes.Equal(was, is)
}
