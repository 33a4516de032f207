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
	rereads := cmp.Or(d.Rereads, archivepb.Reread_REREAD_ALL)
	return &archivepb.BackendTraits{Kind: d.Kind, Version: archive.Clip(d.Version, 128), Rereads: rereads,
		RereadsPartial: cmp.Or(d.RereadsPartial, rereads), NoHybrid: d.NoHybrid, NoV2Only: d.NoV2Only, NeedsPadding: d.NeedsPadding,
		NoSeedingTimeLimit: d.NoSeedingTimeLimit, NoIdleLimit: d.NoIdleLimit, CategoryAsLabel: d.CategoryAsLabel,
		DeletesAtLimit: d.DeletesAtLimit}
}

// Limits are share limits as backends write them into files of their own. An absent one is the client's global limit; -1 is none.
type Limits struct {
	Ratio          *float64 `json:"ratio,omitempty"`
	SeedingMinutes *float64 `json:"seeding_minutes,omitempty"`
	IdleMinutes    *float64 `json:"idle_minutes,omitempty"`
}

const unlimited = -1

// NoLimits override a client's global limits too.
func NoLimits() *Limits {
	none := new(float64(unlimited))
	return &Limits{none, none, none}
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
	l := Limits{number(m.GetRatio()), number(m.GetSeedingMinutes()), number(m.GetIdleMinutes())}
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
	return &archivepb.ShareLimits{Ratio: limit(l.Ratio), SeedingMinutes: limit(l.SeedingMinutes), IdleMinutes: limit(l.IdleMinutes)}
}

// StateToken is what the share limits and the stopped flag of a resource add to Listing.Token.
func StateToken(m *archivepb.ResourceSummary) string {
	var b strings.Builder
	limits := m.GetShareLimits()
	for i, l := range []*archivepb.ShareLimit{limits.GetRatio(), limits.GetSeedingMinutes(), limits.GetIdleMinutes()} {
		if l != nil {
			fmt.Fprintln(&b, i, l.GetUnlimited(), l.GetValue())
		}
	}
	if m.GetStopped() {
		b.WriteString("stopped")
	}
	return b.String()
}
