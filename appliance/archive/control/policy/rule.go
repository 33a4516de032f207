// Package policy keeps copies of content by itself.
//
// The planner is pure: from a World it says, for each piece of content, the one next step and why. A dry run is that plan and no
// more. For a policy that is enabled, the service makes the policy's batch equal to the plan. Each step is judged once more, on
// fresh answers of the daemons, in the transaction that makes its job.
//
// Two rules keep policies from undoing each other's work: a source is given up only if every policy that covers the content
// stays met, and no policy chooses a daemon at which that content was given up.
package policy

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/backups"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/hours"
	"signalbox/appliance/kit/human"
)

const (
	// MaxCopies is the most copies that a policy keeps.
	MaxCopies = 8
	// DefaultEvery is how old an inventory may get before a policy asks for a new one.
	DefaultEvery = time.Hour

	day     = 24 * time.Hour
	maxKeep = 36500 * day
)

// Place is a daemon that gets copies.
type Place struct {
	Daemon uuid.UUID `json:"daemon"`
	Root   string    `json:"root,omitempty"` // "": its only content root, or the one that is called as the source's
}

// GiveUp says when the source's copy is given up: when all conditions hold.
type GiveUp struct {
	Seeded             time.Duration  `json:"seeded,omitempty"`
	Ratio              float64        `json:"ratio,omitempty"`
	Retention          *time.Duration `json:"retention,omitempty"` // nil: as for any job
	AllowLibraryLinks  bool           `json:"allow_library_links,omitempty"`
	AllowAttributeLoss bool           `json:"allow_attribute_loss,omitempty"`
}

// Rule is what a policy says.
type Rule struct {
	Source       uuid.UUID       `json:"source"`
	Selection    batch.Selection `json:"selection"`
	Copies       int             `json:"copies"`                  // the source's included, while it is there
	On           []Place         `json:"on,omitempty"`            // each must have one
	To           []Place         `json:"to,omitempty"`            // where further ones may go; empty: wherever a route leads
	GiveUp       *GiveUp         `json:"give_up,omitempty"`       // nil: never
	Refresh      bool            `json:"refresh,omitempty"`       // folders get backups, and not copies that are only added to
	RefreshLimit int             `json:"refresh_limit,omitempty"` // percent; 0: the default
	LeaveStopped bool            `json:"leave_stopped,omitempty"` // torrents are not started at their copies
	KeepFree     uint64          `json:"keep_free,omitempty"`
	Hours        string          `json:"hours,omitempty"`
	Every        time.Duration   `json:"every"`
	// Ignore has patterns for the files inside a folder, in gitignore's syntax. Nil in a new rule: those of the policy so far, or
	// of system litter.
	Ignore []string `json:"ignore,omitempty"`
	// KeepVersions is how long a replaced file is kept, and KeepDeleted how long the last version of a deleted one; 0: for ever.
	KeepVersions time.Duration `json:"keep_versions,omitempty"`
	KeepDeleted  time.Duration `json:"keep_deleted,omitempty"`
	// IgnoreFromTop has Ignore apply to the backed-up directory, and not to each folder in it.
	IgnoreFromTop bool `json:"ignore_from_top,omitempty"`
	// Thinning applies without KeepVersions. Empty in a new rule: that of the policy so far, or ThinNew if it begins to refresh.
	Thinning Thinning `json:"thinning,omitempty"`
	// MaxAway is how long the daemons of On and To may be offline or without their disks before anybody is told.
	MaxAway time.Duration `json:"max_away,omitempty"`
	// ReviewEvictions is set by an upgrade after which the rule would evict more. Saving or enabling the policy clears it.
	ReviewEvictions bool `json:"review_evictions,omitempty"`
	// Backup is set only by SaveBackup.
	Backup *backups.Directories `json:"backup,omitempty"`
}

// Policy is one row of policies.
type Policy struct {
	No         int64 // and ID: those of its batch
	ID         uuid.UUID
	Name       string
	Rule       Rule
	Revision   int64
	Enabled    bool
	Unmet      int // pieces of content, as of the last plan of an enabled policy
	UnmetWhy   string
	UnmetSince time.Time
	CreatedBy  string // id of a principal
	CreatedAt  time.Time
	UpdatedAt  time.Time

	// InterruptedAt is when a recovery, or an update under 0.5.0, disabled it; zero once a user has enabled or disabled it.
	InterruptedAt time.Time

	// restoredAt is when the server's database was restored, until the source has listed its content since. The inventory of the
	// backup does not show all that came due after it, so until then everything that is due is held.
	restoredAt time.Time
}

// nameRule is made at its first use: it takes 2 MiB.
var nameRule = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[\p{L}\p{N}][\p{L}\p{N}._-]{0,63}$`) })

func validName(name string) error {
	if _, err := uuid.Parse(name); err == nil || !nameRule().MatchString(name) {
		return fault.Field("name", "must be 1 to 64 letters, digits, dots, hyphens or underscores, begin with a letter or digit, and be no UUID")
	}
	return nil
}

// complete sets the defaults, and checks what needs no look at anything else.
func (r *Rule) complete() error {
	r.Every = cmp.Or(r.Every, DefaultEvery)
	if err := r.Selection.Validate(); err != nil {
		return err
	}
	if _, err := hours.Parse(r.Hours); err != nil {
		return fault.Field("hours", "%v", err)
	}
	if _, err := folder.ParseIgnore(r.Ignore); err != nil {
		return fault.Field("ignore", "%v", err)
	}
	if err := CheckMaxAway(r.MaxAway); err != nil {
		return err
	}
	switch g := r.GiveUp; {
	case r.MaxAway != 0 && len(r.On)+len(r.To) == 0:
		return fault.Field("max_away_seconds", "applies to the daemons that the policy names, and it names none")
	case r.KeepVersions != 0 && (r.KeepVersions < day || r.KeepVersions > maxKeep):
		return fault.Field("keep_versions_seconds", "must be from a day to 100 years")
	case r.KeepVersions != 0 && !r.Refresh:
		return fault.Field("keep_versions_seconds", "applies only to a policy that refreshes its copies")
	case r.KeepDeleted != 0 && (r.retention().KeepsAllVersions() || r.KeepDeleted < r.KeepVersions || r.KeepDeleted > maxKeep):
		return fault.Field("keep_deleted_seconds", "needs thinning or a time for which versions are kept, and must be from that to 100 years")
	case len(r.Selection.Names) > 0:
		return fault.Field("select.names", "is for batches; a policy chooses by label, category, tracker or path")
	case r.Copies < 1 || r.Copies > MaxCopies:
		return fault.Field("copies", "must be 1 to %d", MaxCopies)
	case r.Every < time.Minute || r.Every > 7*day:
		return fault.Field("every_seconds", "must be from a minute to 7 days")
	case r.RefreshLimit < 0 || r.RefreshLimit > 100:
		return fault.Field("refresh_limit_percent", "must be 1 to 100")
	case r.RefreshLimit != 0 && !r.Refresh:
		return fault.Field("refresh_limit_percent", "applies only to a policy that refreshes its copies")
	case g == nil:
	case g.Seeded < 0 || g.Seeded > 3650*day:
		return fault.Field("give_up.seeded_seconds", "must be from 0 to 10 years")
	case !(g.Ratio >= 0 && g.Ratio <= 10_000):
		return fault.Field("give_up.ratio", "must be from 0 to 10000")
	case g.Retention != nil && (*g.Retention < 0 || *g.Retention > archive.MaxTrashRetention):
		return fault.Field("give_up.retention_seconds", "must be from 0 to 90 days")
	}
	seen := map[uuid.UUID]bool{}
	for i, p := range slices.Concat(r.On, r.To) {
		field := r.fieldOf(i)
		switch {
		case p.Daemon == r.Source:
			return fault.Field(field, "must differ from the source")
		case seen[p.Daemon]:
			return fault.Field(field, "names a daemon that is named already")
		case len(p.Root) > 128:
			return fault.Field(field, "the id of a root has at most 128 bytes")
		}
		seen[p.Daemon] = true
	}
	return nil
}

// fieldOf names the list of an entry of On followed by To.
func (r *Rule) fieldOf(i int) string {
	if i < len(r.On) {
		return "on"
	}
	return "to"
}

// Text says the rule in a sentence; name tells what a daemon is called.
func (r *Rule) Text(name func(uuid.UUID) string) string {
	list := func(places []Place, join string) string {
		names := make([]string, len(places))
		for i, p := range places {
			names[i] = strings.TrimSuffix(name(p.Daemon)+":"+p.Root, ":")
		}
		return strings.Join(names, join)
	}
	text := fmt.Sprintf("keep %s of what %s has (%s)", copiesText(r.Copies), name(r.Source), r.Selection)
	if len(r.On) > 0 {
		text += ", one on " + list(r.On, ", one on ")
	}
	if len(r.To) > 0 {
		text += ", others on " + list(r.To, " or ")
	}
	if r.MaxAway != 0 {
		text += ", which may be away for " + human.FlooredSpan(r.MaxAway)
	}
	if r.Refresh {
		text += "; refresh them when the source changes"
	}
	if r.RefreshLimit != 0 {
		text += fmt.Sprintf(", by up to %d%% without approval", r.RefreshLimit)
	}
	if r.KeepVersions != 0 {
		text += "; keep old versions for " + human.FlooredSpan(r.KeepVersions)
	}
	text += map[Thinning]string{ThinNew: "; thin out the old versions of new backups", ThinAll: "; thin out old versions"}[r.Thinning]
	if r.KeepDeleted != 0 && r.Thinning == ThinAll {
		text += " and keep deleted files for " + human.FlooredSpan(r.KeepDeleted)
	} else if r.KeepDeleted != 0 {
		text += " and deleted files for " + human.FlooredSpan(r.KeepDeleted)
	}
	if r.LeaveStopped {
		text += "; leave the copies stopped"
	}
	if g := r.GiveUp; g != nil {
		text += "; evict the source"
		if g.Seeded > 0 {
			text += " after " + human.FlooredSpan(g.Seeded) + " of seeding"
		}
		if g.Ratio > 0 {
			text += " at ratio " + ratioText(g.Ratio)
		}
	}
	return text
}

func copiesText(n int) string { return human.Plural(n, "copy", "copies") }

// ratioText rounds down, so that a threshold never looks reached too early.
func ratioText(ratio float64) string {
	return strconv.FormatFloat(float64(int64(ratio*100+1e-9))/100, 'f', -1, 64)
}
