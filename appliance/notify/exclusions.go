package notify

import (
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
)

// ExcludedProject is a project that a needs_attention rule leaves out.
type ExcludedProject struct {
	No   int64
	ID   uuid.UUID
	Slug string
}

func (p ExcludedProject) isVisibleTo(who access.Principal) bool {
	return access.Reaches(who, &p.ID) == nil
}

// ExcludedFor returns the slugs of the excluded projects that somebody may know of.
func (r *Rule) ExcludedFor(who access.Principal) []string {
	slugs := []string{}
	for _, p := range r.Excluded {
		if p.isVisibleTo(who) {
			slugs = append(slugs, p.Slug)
		}
	}
	slices.Sort(slugs)
	return slices.Compact(slugs)
}

// keepHiddenExclusions adds those of the former ones that the editor cannot see, and so has not meant to remove.
func (r *Rule) keepHiddenExclusions(who access.Principal, former []ExcludedProject) {
	hidden := slices.DeleteFunc(slices.Clone(former), func(p ExcludedProject) bool { return p.isVisibleTo(who) })
	r.Excluded = append(hidden, r.Excluded...)
}

func (r *Rule) checkExclusions() error {
	if len(r.Excluded) > 0 && r.Trigger != NeedsAttention {
		return fault.Field("excluded_projects", "is allowed only with the trigger needs_attention")
	}
	return nil
}

func (r *IndexRow) excludes(projectNo int64) bool {
	return slices.ContainsFunc(r.Excluded, func(p ExcludedProject) bool { return p.No == projectNo })
}
