package notify

import (
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
)

// amended is new settings together with the stored ones that they keep.
type amended struct {
	settings Settings
	removed  []string // names of the stored settings that are neither kept nor given

	// keepsOwner is set if the destination is the stored one. Ownership decides what a channel is sent, so nobody takes it by
	// changing a detail of a destination that they have not seen.
	keepsOwner bool
}

// amend fills the empty settings that keep names from the stored ones.
func (s *Service) amend(who access.Principal, c *Channel, given Settings, keep []string) (amended, error) {
	kind, err := s.kindOf(c)
	if err != nil {
		return amended{}, err
	}
	if slices.ContainsFunc(keep, func(name string) bool { return utf8.RuneCountInString(name) > maxName }) {
		return amended{}, fault.Field("keep_settings", "must have names of at most %d characters", maxName)
	}
	keep = slices.DeleteFunc(slices.Clone(keep), given.Has)
	stored, err := s.settingsToKeep(who, kind, c)
	if err != nil && slices.ContainsFunc(kind.Fields, func(f Field) bool { return f.IsNeeded() && slices.Contains(keep, f.Name) }) {
		return amended{}, err
	}
	if err != nil { // the new ones can stand alone
		return amended{settings: given}, nil
	}
	kept := maps.Clone(stored)
	maps.DeleteFunc(kept, func(name string, _ any) bool { return !slices.Contains(keep, name) })
	a := amended{settings: Settings{}, keepsOwner: kept.Has(kind.Fields[0].Name)}
	maps.Copy(a.settings, given)
	maps.Copy(a.settings, kept)
	if kind.Keep != nil {
		if err := kind.Keep(stored, kept, a.settings); err != nil {
			return amended{}, err
		}
	}
	return a.withRemovals(kind, stored), nil
}

// withRemovals notes what is lost, apart from settings that only return to their default.
func (a amended) withRemovals(kind *ChannelKind, stored Settings) amended {
	filled := maps.Clone(a.settings)
	_, _ = kind.Check(filled) // a refusal comes when the settings are sealed
	for _, f := range kind.Fields {
		if stored.Has(f.Name) && !filled.Has(f.Name) {
			a.removed = append(a.removed, f.Name)
		}
	}
	return a
}

func (a amended) warnings() []string {
	if len(a.removed) == 0 {
		return nil
	}
	return []string{"these settings were removed: " + strings.Join(a.removed, ", ")}
}

// settingsToKeep opens the settings for their owner and for admins of the whole server. Anybody else could put the owner's
// password to a use of their own.
func (s *Service) settingsToKeep(who access.Principal, kind *ChannelKind, c *Channel) (Settings, error) {
	if who.ID != c.SettingsBy && access.MayGiveMembership(who, access.Admin, nil) != nil {
		return nil, fault.New(fault.Forbidden, "somebody else entered the settings of channel %s; enter all of them to replace theirs", c.Name)
	}
	stored, ok := kind.open(s.box, c)
	if !ok {
		return nil, fault.New(fault.Conflict, "the stored settings of channel %s cannot be read; enter all of them again", c.Name)
	}
	return stored, nil
}
