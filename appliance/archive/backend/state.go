package backend

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/archivepb"
)

// CategoryLabel begins the label that stands for a category in a client that has none. A bare name could not be told from a
// tag on the way back.
const CategoryLabel = "category:"

// JoinCategory returns the labels with the category as the first of them.
func JoinCategory(category string, labels []string) []string {
	if category == "" {
		return slices.Clone(labels)
	}
	own := CategoryLabel + category
	return append([]string{own}, slices.DeleteFunc(slices.Clone(labels), func(l string) bool { return l == own })...)
}

// SplitCategory is the reverse of JoinCategory.
func SplitCategory(labels []string) (category string, rest []string) {
	for _, l := range labels {
		if name, ok := strings.CutPrefix(l, CategoryLabel); ok && name != "" && category == "" {
			category = name
		} else {
			rest = append(rest, l)
		}
	}
	return category, rest
}

// Traits is what control is told of a torrent client; nil for any other backend.
func (d Description) Traits() *archivepb.BackendTraits {
	if !d.Client {
		return nil
	}
	rereads, deletion := cmp.Or(d.Rereads, archivepb.Reread_REREAD_ALL), d.Deletion.bounded()
	return &archivepb.BackendTraits{Kind: d.Kind, Version: archive.Clip(d.Version, 128), Rereads: rereads,
		RereadsPartial: cmp.Or(d.RereadsPartial, rereads), NoHybrid: d.NoHybrid, NoV2Only: d.NoV2Only, NeedsPadding: d.NeedsPadding,
		NoSeedingTimeLimit: d.NoSeedingTimeLimit, NoIdleLimit: d.NoIdleLimit, CategoryAsLabel: d.CategoryAsLabel,
		DeletesAtLimit: deletion.Global, DeletingCategories: deletion.Deleting, KeepingCategories: deletion.Keeping,
		LimitAction: d.LimitAction, LimitMode: d.LimitMode}
}

// Limits are share limits as backends write them into files of their own. An absent one is the client's global limit; -1 is none.
type Limits struct {
	Ratio          *float64 `json:"ratio,omitempty"`
	SeedingMinutes *float64 `json:"seeding_minutes,omitempty"`
	IdleMinutes    *float64 `json:"idle_minutes,omitempty"`
	// Action is what happens at the limit, and Mode whether any limit or all must be reached. Empty: as the client has it.
	Action string `json:"action,omitempty"`
	Mode   string `json:"mode,omitempty"`
}

// The actions and modes of Limits.
const (
	ActionStop            = "stop"
	ActionRemove          = "remove"
	ActionRemoveWithFiles = "remove_with_files"
	ActionSuperSeed       = "super_seed"
	ModeAny               = "any"
	ModeAll               = "all"
)

// In the order of archivepb.LimitAction and archivepb.LimitMode.
var (
	actions = []string{"", ActionStop, ActionRemove, ActionRemoveWithFiles, ActionSuperSeed}
	modes   = []string{"", ModeAny, ModeAll}
)

func wordAt[E ~int32](words []string, e E) string {
	if e < 0 || int(e) >= len(words) {
		return ""
	}
	return words[e]
}

// Numbers is the limits without action and mode. l may be nil, and so may the result.
func (l *Limits) Numbers() *Limits {
	if l == nil || l.Ratio == nil && l.SeedingMinutes == nil && l.IdleMinutes == nil {
		return nil
	}
	return &Limits{Ratio: l.Ratio, SeedingMinutes: l.SeedingMinutes, IdleMinutes: l.IdleMinutes}
}

const unlimited = -1

// NoLimits override a client's global limits too.
func NoLimits() *Limits {
	none := new(float64(unlimited))
	return &Limits{Ratio: none, SeedingMinutes: none, IdleMinutes: none}
}

// LimitsOf is nil for a torrent without limits of its own.
func LimitsOf(m *archivepb.ShareLimits) *Limits {
	number := func(l *archivepb.ShareLimit) *float64 {
		if l == nil {
			return nil
		}
		n := l.GetValue()
		if l.GetUnlimited() {
			n = unlimited
		}
		return &n
	}
	l := Limits{number(m.GetRatio()), number(m.GetSeedingMinutes()), number(m.GetIdleMinutes()),
		wordAt(actions, m.GetAction()), wordAt(modes, m.GetMode())}
	if l == (Limits{}) {
		return nil
	}
	return &l
}

// Check refuses what a person may have written by mistake. l may be nil.
func (l *Limits) Check() error {
	if l != nil && slices.ContainsFunc([]*float64{l.Ratio, l.SeedingMinutes, l.IdleMinutes}, func(n *float64) bool {
		return n != nil && *n < 0 && *n != unlimited
	}) {
		return errors.New("share_limits must be 0 or more, or -1 for none")
	}
	if l != nil && !slices.Contains(actions, l.Action) {
		return errors.New("share_limits.action must be one of " + strings.Join(actions[1:], ", "))
	}
	if l != nil && !slices.Contains(modes, l.Mode) {
		return errors.New("share_limits.mode must be one of " + strings.Join(modes[1:], ", "))
	}
	return nil
}

// Message is the reverse of LimitsOf.
func (l *Limits) Message() *archivepb.ShareLimits {
	if l == nil || *l == (Limits{}) {
		return nil
	}
	limit := func(n *float64) *archivepb.ShareLimit {
		if n == nil {
			return nil
		}
		return &archivepb.ShareLimit{Unlimited: *n < 0, Value: max(*n, 0)}
	}
	return &archivepb.ShareLimits{Ratio: limit(l.Ratio), SeedingMinutes: limit(l.SeedingMinutes), IdleMinutes: limit(l.IdleMinutes),
		Action: archivepb.LimitAction(max(slices.Index(actions, l.Action), 0)), Mode: archivepb.LimitMode(max(slices.Index(modes, l.Mode), 0))}
}

// Privacy converts a torrent's private flag; nil: it is not known.
func Privacy(private *bool) archivepb.Privacy {
	switch {
	case private == nil:
		return archivepb.Privacy_PRIVACY_UNSPECIFIED
	case *private:
		return archivepb.Privacy_PRIVACY_PRIVATE
	}
	return archivepb.Privacy_PRIVACY_PUBLIC
}

// StateToken is what the share limits, the trackers and the stopped flag of a resource add to Listing.Token.
func StateToken(m *archivepb.ResourceSummary) string {
	var b strings.Builder
	limits := m.GetShareLimits()
	for i, l := range []*archivepb.ShareLimit{limits.GetRatio(), limits.GetSeedingMinutes(), limits.GetIdleMinutes()} {
		if l != nil {
			fmt.Fprintln(&b, i, l.GetUnlimited(), l.GetValue())
		}
	}
	b.WriteString(wordAt(actions, limits.GetAction()) + wordAt(modes, limits.GetMode()))
	b.WriteString(strings.Join(m.GetTrackers(), " "))
	if m.GetStopped() {
		b.WriteString("stopped")
	}
	return b.String()
}
