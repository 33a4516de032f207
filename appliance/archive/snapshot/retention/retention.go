// Package retention says how long the history of a backup is kept, and records that at its destination.
package retention

import (
	"time"

	"signalbox/appliance/kit/human"
)

// Thinning keeps everything for keepAll, then the last snapshot of each day for dailyMonths, and then the last of each month.
const (
	keepAll     = 48 * time.Hour
	dailyMonths = 3
)

// Rule keeps what any of its parts keeps. The zero value keeps everything for ever.
type Rule struct {
	Thin     bool
	Versions time.Duration // from the time of the snapshot that follows
	Deleted  time.Duration // for the last version of a deleted file, from the time when it was found deleted; 0: for ever
}

// KeepsAllVersions reports a rule by which no snapshot expires.
func (r Rule) KeepsAllVersions() bool { return !r.Thin && r.Versions == 0 }

// Or keeps what either keeps.
func (r Rule) Or(other Rule) Rule {
	var both Rule
	if !r.KeepsAllVersions() && !other.KeepsAllVersions() {
		both.Thin, both.Versions = r.Thin || other.Thin, max(r.Versions, other.Versions)
	}
	if r.Deleted > 0 && other.Deleted > 0 {
		both.Deleted = max(r.Deleted, other.Deleted)
	}
	return both
}

// Span is the time in which a snapshot was the newest.
type Span struct {
	// From and To have the offsets from UTC that they were recorded with. So a snapshot stays the last of its day in any time zone.
	From, To time.Time
	// Ended is To by this destination's clock.
	Ended time.Time
	// IsFirst marks the oldest snapshot, which thinning keeps so that every time since has one.
	IsFirst bool
	// Unpinned is when a large change ended that had pinned the snapshot, or that it has ended itself; zero if there was none.
	Unpinned time.Time
}

// KeepsSnapshot decides about one that is not the newest.
func (r Rule) KeepsSnapshot(s Span, now time.Time) bool {
	age := now.Sub(s.Ended)
	if r.KeepsAllVersions() || age <= r.Versions {
		return true
	}
	dailySince := now.AddDate(0, -dailyMonths, 0)
	period := time.DateOnly
	if s.Ended.Before(dailySince) {
		period = "2006-01"
	}
	return r.Thin && (age <= keepAll || s.IsFirst || s.Unpinned.After(dailySince) || s.From.Format(period) != s.To.Format(period))
}

// KeepsDeleted decides about the last versions of files that were found deleted at a time.
func (r Rule) KeepsDeleted(at, now time.Time) bool { return r.Deleted == 0 || now.Sub(at) <= r.Deleted }

// String says what is kept.
func (r Rule) String() string {
	text := "every version for ever"
	if r.Thin {
		text = "every version for " + human.Span(max(r.Versions, keepAll)) + ", daily ones for 3 months, monthly ones after that"
	} else if r.Versions > 0 {
		text = "every version for " + human.Span(r.Versions)
	}
	switch {
	case r.Deleted > 0:
		text += "; deleted files for " + human.Span(r.Deleted)
	case !r.KeepsAllVersions():
		text += "; deleted files for ever"
	}
	return text
}
