package shape

import (
	"fmt"
	"slices"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/copies"
)

// Content is one piece of content over all daemons, and whether it is safe.
type Content struct {
	Key         string          `json:"key"`
	Name        string          `json:"name"`
	Identity    ContentIdentity `json:"identity"`
	Bytes       uint64          `json:"bytes"`
	Files       uint32          `json:"files"`
	Verdict     string          `json:"verdict" doc:"lost, rotten (corrupt), unlisted, incomplete, single, shared, unread or unproven (both shown as unverified), downloading, kept or safe"`
	Partial     bool            `json:"partial" doc:"Only some files of the torrent are selected; bytes and verdict are about those"`
	Reason      string          `json:"reason"`
	Independent int             `json:"independent" doc:"Intact copies that would not be lost together"`
	Copies      []Copy          `json:"copies"`
	Pairs       []CopyPair      `json:"pairs"`
	Absent      []AbsentCopy    `json:"absent" doc:"Copies that do not count because they are gone, lack files, are not listed or are in a trash"`
	Qualifier   string          `json:"qualifier,omitempty" doc:"In a list: the category or place that tells it apart from content of the same name"`
	NotCopied   int             `json:"not_copied,omitempty" doc:"Entries of a folder that cannot be copied. The verdict is about the rest, and the reason names them"`
}

// AbsentCopy is a copy that is not, or not wholly, where it was.
type AbsentCopy struct {
	DaemonID    string  `json:"daemon_id"`
	Daemon      string  `json:"daemon"`
	Online      bool    `json:"online"`
	ResourceID  string  `json:"resource_id"`
	Root        string  `json:"root"`
	RelativeDir string  `json:"relative_dir"`
	State       string  `json:"state" doc:"gone, lacking (files are missing or resized), unlisted, outside (the content roots), hashing or trash"`
	Cause       string  `json:"cause,omitempty" doc:"With lacking, when the files may be intact: other_folder (its torrent client looks elsewhere) or client_incomplete. With trash, when it may be empty: ended_at_source"`
	Alert       *string `json:"alert" doc:"lost or missing"`
	Since       Time    `json:"since"`
	JobID       *string `json:"job_id" doc:"The eviction or refresh that can restore it from the trash"`
	PurgeAt     *Time   `json:"purge_at" doc:"Earliest time at which the trash is emptied"`
}

// Label is the state as users see it.
func (a AbsentCopy) Label() string {
	switch copies.Cause(a.Cause) {
	case copies.OtherFolder:
		return "wrong folder"
	case copies.ClientIncomplete:
		return "incomplete"
	case copies.EndedAtSource:
		return "trash unconfirmed"
	}
	switch a.State {
	case "lacking":
		return "files missing"
	case "outside":
		return "outside the roots"
	case "trash":
		return "in the trash"
	}
	return a.State
}

// Dismissible reports whether the content has an absent copy that stays until it is back or dismissed.
func (c Content) Dismissible() bool {
	return slices.ContainsFunc(c.Absent, func(a AbsentCopy) bool { return copies.AbsentState(a.State).Dismissible() })
}

// RestoreJob is a job that can bring back content which survives only in a trash; "" for other content.
func (c Content) RestoreJob() string {
	i := slices.IndexFunc(c.Absent, func(a AbsentCopy) bool { return a.JobID != nil && a.Cause == "" })
	if i < 0 || !c.Dismissible() || c.Independent > 0 {
		return ""
	}
	return *c.Absent[i].JobID
}

// AbsenceOf returns the absence of a copy; nil if it has none.
func (c Content) AbsenceOf(x Copy) *AbsentCopy {
	if i := slices.IndexFunc(c.Absent, x.is); i >= 0 {
		return &c.Absent[i]
	}
	return nil
}

// Unlisted returns the absent copies that are not among Copies.
func (c Content) Unlisted() []AbsentCopy {
	return slices.DeleteFunc(slices.Clone(c.Absent), func(a AbsentCopy) bool {
		return slices.ContainsFunc(c.Copies, func(x Copy) bool { return x.is(a) })
	})
}

func (x Copy) is(a AbsentCopy) bool {
	return a.State != "trash" && a.DaemonID == x.DaemonID && a.ResourceID == x.ResourceID
}

// Holders names the daemons that have or had a copy, each with what is unusual about it.
func (c Content) Holders() (names []string) {
	for _, x := range c.Copies {
		if a := c.AbsenceOf(x); a != nil {
			x.Daemon += " (" + a.Label() + ")"
		} else if x.Verifying {
			x.Daemon += " (verifying)"
		} else if x.Change() != "" && x.RottenFiles == 0 {
			x.Daemon += " (" + x.Change() + ")"
		}
		names = append(names, x.Daemon)
	}
	for _, a := range c.Unlisted() {
		names = append(names, a.Daemon+" ("+a.Label()+")")
	}
	return names
}

// Qualified is a name with its qualifier, if it has one.
func Qualified(name, qualifier string) string {
	if qualifier == "" {
		return name
	}
	return name + " (" + qualifier + ")"
}

// Remedy says what would make the content safer, where the reason does not; "" otherwise.
func (c Content) Remedy() string {
	for _, a := range c.Absent {
		if advice := copies.Cause(a.Cause).Advice(a.Daemon, a.Root, a.RelativeDir); advice != "" {
			return advice
		}
	}
	switch c.Verdict {
	case "single":
		return "to be safe, it needs a second copy on another disk"
	case "shared":
		return "they would be lost together, even if two daemons hold them; to be safe, it needs a copy on another disk"
	}
	return ""
}

// Copy is one copy of some content.
type Copy struct {
	DaemonID    string  `json:"daemon_id"`
	Daemon      string  `json:"daemon"`
	Online      bool    `json:"online" doc:"False also while its disk is away"`
	DiskAway    bool    `json:"disk_away,omitempty"`
	CanScrub    bool    `json:"can_scrub" doc:"Always true"`
	ResourceID  string  `json:"resource_id"`
	Root        string  `json:"root"`
	RelativeDir string  `json:"relative_dir"`
	FreeBytes   *uint64 `json:"free_bytes"`
	SeenAt      Time    `json:"seen_at"`
	Complete    bool    `json:"complete"`
	Verifying   bool    `json:"verifying" doc:"By an uncommitted job, or by its torrent client"`
	Downloading bool    `json:"downloading" doc:"Its torrent client has not finished it"`
	Claimed     bool    `json:"claimed" doc:"Only its torrent client says that it is complete"`
	ReadAt      *Time   `json:"read_at"`
	ReadByJob   *string `json:"read_by_job" doc:"Null if verified by a scrub, or never"`
	SinceRead   *string `json:"since_read" doc:"changed: a file's size or mtime differs, or it is missing; touched: only inode or ctime"`
	ChangedFile *string `json:"changed_file" doc:"The first such file, if known"`
	RottenFiles int     `json:"rotten_files"`
	RottenSince *Time   `json:"rotten_since"`
	Acceptable  bool    `json:"acceptable" doc:"Its corrupt files may be edits that kept size and mtime, and can be accepted"`
	Scrub       *Scrub  `json:"scrub"`
}

// Change is SinceRead; "" for null.
func (x Copy) Change() string {
	if x.SinceRead == nil {
		return ""
	}
	return *x.SinceRead
}

// ChangeText says in plain words what SinceRead means for the copy; "" for null.
func (x Copy) ChangeText() string {
	what := "a file"
	if x.ChangedFile != nil {
		what = *x.ChangedFile
	}
	switch x.Change() {
	case "changed":
		return what + " was modified or missing after the last verification, which no longer counts"
	case "touched":
		return what + " has a new inode or ctime, as after a remount, a new hard link or an edit that kept the mtime; the copy still " +
			"counts, but no eviction relies on it until it is read again"
	}
	return ""
}

// CorruptFiles names the corrupt files, and counts those that its report has no room for.
func (x Copy) CorruptFiles() (names []string) {
	if x.Scrub == nil {
		return nil
	}
	for _, f := range x.Scrub.Findings[:min(len(x.Scrub.Findings), x.RottenFiles)] {
		names = append(names, f.Path)
	}
	if len(names) < x.RottenFiles {
		names = append(names, fmt.Sprintf("and %d more", x.RottenFiles-len(names)))
	}
	return names
}

// ScrubQueued reports a copy that is to be read again because of a change, and whose daemon has not begun to. A changed folder
// that was scrubbed before may be a source, for whose edits its daemon queues nothing.
func (x Copy) ScrubQueued() bool {
	wasScrubbed := x.Scrub != nil && x.Scrub.EndedAt != nil
	if wasScrubbed && x.Change() == string(copies.Changed) && archive.IsFolderID(x.ResourceID) {
		return false
	}
	return x.SinceRead != nil && x.Complete && x.RottenFiles == 0 && (x.Scrub == nil || !x.Scrub.Running)
}

// Scrub is what a daemon tells of reading one copy back.
type Scrub struct {
	Running     bool      `json:"running" doc:"Requested or started, even while paused"`
	DoneBytes   uint64    `json:"done_bytes"`
	TotalBytes  uint64    `json:"total_bytes"`
	EndedAt     *Time     `json:"ended_at"`
	EditedFiles uint32    `json:"edited_files"`
	Findings    []Finding `json:"findings"`
	Problem     *string   `json:"problem"`
}

// Finding is a file that is not as it was.
type Finding struct {
	Path string `json:"path"`
	Kind string `json:"kind" doc:"rotten (corrupt), unreadable, edited or removed"`
	Name string `json:"name,omitempty" doc:"The absolute path at the daemon if its torrent client has renamed a corrupt file, otherwise path"`
}

// Label is the kind as users see it.
func (f Finding) Label() string { return VerdictLabel(f.Kind) }

// CopyPair tells what two copies share: yes, no or unknown. A and B are their places in the list.
type CopyPair struct {
	A           int    `json:"a" doc:"Index into copies"`
	B           int    `json:"b"`
	SharesBytes string `json:"shares_bytes" doc:"yes, no or unknown"`
	SharesDisk  string `json:"shares_disk" doc:"yes, no or unknown"`
}

// ContentPage is a page of content, with what holds for all pages.
type ContentPage struct {
	Page[Content]
	ContentTotals
}

// ContentTotals tell how the content that a filter chooses stands, and how old that knowledge is.
type ContentTotals struct {
	Counts        map[string]int `json:"counts" doc:"By verdict"`
	Unhashed      int            `json:"unhashed" doc:"Resources that have no verdict until they are hashed"`
	MaxAgeSeconds int64          `json:"max_age_seconds"`
	Daemons       []Holder       `json:"daemons"`
	Unasked       []Holder       `json:"unasked" doc:"Daemons that the verdicts depend on and that are offline, have a problem or never listed their content"`
}

// Wanted counts the content that should be safe.
func (t *ContentTotals) Wanted() (n int) {
	for _, count := range t.Counts {
		n += count
	}
	return n - t.Counts["downloading"] - t.Counts["kept"]
}

// AsOf is the oldest inventory that the verdicts rest on; nil if there is none.
func (t *ContentTotals) AsOf() (oldest *Time) {
	for _, d := range t.Daemons {
		if d.ListedAt != nil && (oldest == nil || d.ListedAt.Std().Before(oldest.Std())) {
			oldest = d.ListedAt
		}
	}
	return oldest
}

// Holder is a daemon as far as its copies are concerned.
type Holder struct {
	ID           string  `json:"id"`
	Name         string  `json:"name"`
	Online       bool    `json:"online"`
	CanScrub     bool    `json:"can_scrub" doc:"Always true"`
	MissesWrites bool    `json:"misses_writes" doc:"Always false"`
	ListedAt     *Time   `json:"listed_at" doc:"Time of its last full inventory"`
	Unhashed     int     `json:"unhashed" doc:"Resources missing from that inventory"`
	Problem      *string `json:"problem" doc:"Why it could not list its content, such as a torrent client that is down"`
}

// ScrubOrder names the copies that are being read back, as they were before.
type ScrubOrder struct {
	Copies []Copy `json:"copies"`
}

// Sweeps tell what each daemon was asked to read back.
type Sweeps struct {
	Daemons []Sweep `json:"daemons"`
}

// Sweep is what one daemon was asked to read back.
type Sweep struct {
	ID       string  `json:"id"`
	Name     string  `json:"name"`
	Copies   int     `json:"copies"`
	Bytes    uint64  `json:"bytes"`
	Unhashed int     `json:"unhashed" doc:"Resources that are skipped"`
	Refusal  *string `json:"refusal" doc:"Why it does not scrub"`
}

// MendPreview is the preview of the job that mends a copy.
type MendPreview struct {
	Preview
	Rotten Copy `json:"rotten"`
	From   Copy `json:"from"`
}
