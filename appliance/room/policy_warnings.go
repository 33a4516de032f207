package room

import (
	"fmt"
	"slices"
	"strings"
)

// NullPolicyWarning is for a document that holds only null where rules were expected, as jq prints for a wrong path.
const NullPolicyWarning = "the policy is null, which lets everybody address the agent"

// AdmitsEverybody reports whether every user and every agent is admitted in every room, by one rule or by several together.
// Guests may be an exception: see ExceptsGuests.
func (p *Policy) AdmitsEverybody() bool {
	if p == nil || len(p.Rules) == 0 {
		return true
	}
	return slices.ContainsFunc(p.Rules, func(r Rule) bool { return r.everywhere() && r.Users.All }) &&
		slices.ContainsFunc(p.Rules, func(r Rule) bool { return r.everywhere() && r.Agents.All })
}

// ExceptsGuests reports whether a policy that AdmitsEverybody admits guests only by their ids, or only in some rooms.
func (p *Policy) ExceptsGuests() bool {
	return p != nil && len(p.Rules) > 0 && p.AdmitsEverybody() &&
		!slices.ContainsFunc(p.Rules, func(r Rule) bool { return r.everywhere() && r.Users.All && !bool(r.NoGuests) })
}

func (r *Rule) everywhere() bool { return r.Rooms.All && r.RoomGroups.All }

// Warnings says where a policy admits more than it seems to. They name no ids, so whoever sees the agent may read them.
// Only a policy fresh from ParsePolicy knows which fields were left out: it is stored with all of them.
func (p *Policy) Warnings() (warnings []string) {
	if p == nil {
		return nil
	}
	if len(p.Rules) == 0 {
		return []string{"policy.rules is empty, which admits everybody"}
	}
	open := p.AdmitsEverybody()
	for i := range p.Rules {
		if text := p.Rules[i].warning(p.omitted[i], open && !bool(p.Rules[i].NoGuests)); text != "" {
			warnings = append(warnings, fmt.Sprintf("policy.rules[%d] %s", i, text))
		}
	}
	return warnings
}

// warning is "" for a rule whose "*" were all written out and override nothing. open: the policy admits everybody, and
// the rule does not show that this is meant.
func (r *Rule) warning(omitted []string, open bool) string {
	var wide, defaulted, overridden, fix []string
	whom := "everybody"
	for _, f := range []struct {
		list, every, flag string
		all, flagged      bool
	}{{"users", "every user", "owner", r.Users.All, r.Owner}, {"agents", "every agent", "owner_agents", r.Agents.All, r.OwnerAgents}} {
		if !f.all {
			continue
		}
		if slices.Contains(omitted, f.list) {
			defaulted = append(defaulted, f.list)
		} else {
			wide = append(wide, f.list)
		}
		if f.flagged {
			overridden = append(overridden, f.flag)
		}
		if r.Users.All != r.Agents.All {
			whom = f.every
		}
		fix = append(fix, `"`+f.list+`": []`)
	}
	if len(fix) == 0 || len(defaulted)+len(overridden) == 0 && !(open && r.everywhere()) {
		return ""
	}
	if !r.everywhere() {
		whom += " in the rooms that it matches"
	}
	var why []string
	if len(defaulted) > 0 {
		why = append(why, subject(defaulted, `is left out and defaults to "*"`, `are left out and default to "*"`))
	}
	if len(wide) > 0 {
		why = append(why, subject(wide, `is "*" (the default)`, `are "*" (the default)`))
	}
	if len(overridden) > 0 {
		why = append(why, "so "+subject(overridden, "has no effect", "have no effect"))
	}
	return fmt.Sprintf("admits %s: %s; to restrict it, set %s or list ids", whom, strings.Join(why, ", "), strings.Join(fix, ", "))
}

// subject puts field names before the verb that agrees with their number.
func subject(names []string, singular, plural string) string {
	if len(names) == 1 {
		return names[0] + " " + singular
	}
	return strings.Join(names, " and ") + " " + plural
}
