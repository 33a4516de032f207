// Package backups is the server's part in backups. It starts runs, stores what they report, says whether each backup is safe, and
// restores. The daemons exchange trees and contents between themselves, so the server holds a row for each snapshot and no list of files.
package backups

import (
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/snapshot/retention"
	"signalbox/store"
)

const day = 24 * time.Hour

// Policy is what a policy says about its backups.
type Policy struct {
	No       int64
	ID       uuid.UUID
	Name     string
	Revision int64
	Enabled  bool
	Paused   bool
	Source   uuid.UUID
	// Directories is set for a policy of `folders add`, whose two roots hold nothing else.
	Directories   *Directories
	Selection     batch.Selection
	Ignore        []string
	IgnoreFromTop bool

	Every        time.Duration
	MaxUnchecked time.Duration // after which the last scan is too old
	Hours        string
	KeepFree     uint64
	ChangeLimit  int
	// Retention is nil if the policy leaves it to the destination: a new backup thins out, and any other keeps what it has recorded.
	Retention *retention.Rule
}

// Pair is the two ends of a backup, but for the daemon of its source, which is its policy's.
type Pair struct {
	SourceRoot string
	// Replicates is set for a copy of the backup that the source's root holds under the name Upstream.
	Replicates bool
	Upstream   string
	Target     uuid.UUID
	TargetRoot string
}

// Backup keeps snapshots of one root in another.
type Backup struct {
	No int64
	ID uuid.UUID
	Pair
	Policy   *Policy
	From, To *batch.Machine // never nil: a forgotten daemon has the number 0
	Progress

	policyNo int64
}

// Progress is what runs and scrubs have found, and what users have decided. Its times are the server's.
type Progress struct {
	// Name is that of the backup at its destination, once that has been asked.
	Name *string `json:"name,omitempty"`
	// Scanned is the source's last state, and Taken the last that the destination has recorded.
	Scanned Reading `json:"scanned,omitzero"`
	Taken   Reading `json:"taken,omitzero"`
	// BehindSince is when a scan first found what is not backed up yet.
	BehindSince time.Time `json:"behind_since,omitzero"`
	Revision    int64     `json:"revision,omitempty"` // of the policy at the last run
	Failure     Failure   `json:"failure,omitzero"`
	// BeforeFailure is how the source's own command has last failed. IsRestored holds from a restore into the source until its next scan.
	BeforeFailure string `json:"before_failure,omitempty"`
	IsRestored    bool   `json:"is_restored,omitempty"`

	// Listed is the destination's digest of the snapshots that have rows.
	Listed string   `json:"listed,omitempty"`
	Newest Snapshot `json:"newest,omitzero"`
	Pinned Snapshot `json:"pinned,omitzero"`
	// History is nil until the destination has reported it.
	History *History `json:"history,omitempty"`
	// Changes are the steps of the large change, and LaterChanges how many more large ones have followed it.
	Changes      []Step `json:"changes,omitempty"`
	LaterChanges int    `json:"later_changes,omitempty"`
	// Restores are the steps that a user has taken since the large change, which are no damage.
	Restores []Step `json:"restores,omitempty"`
	// RestoredTree is a state that they have restored, and approved in advance.
	RestoredTree string `json:"restored_tree,omitempty"`
	// PinnedSince is when a run first reported the large change, and NewestAt when the scan of Newest began.
	PinnedSince time.Time `json:"pinned_since,omitzero"`
	NewestAt    time.Time `json:"newest_at,omitzero"`
	// LostHistory is the last snapshot that the destination had before it was emptied or replaced, until a user dismisses that.
	LostHistory Snapshot `json:"lost_history,omitzero"`
	// Problems are those of the last run. Findings are those of the last scrub, and what runs have set aside since a user last
	// dismissed that.
	Problems  Problems                        `json:"problems,omitempty"`
	Findings  Problems                        `json:"findings,omitempty"`
	Dismissed map[pb.BackupProblemKind]uint64 `json:"dismissed,omitempty"` // how many lost files a user knows of

	// Approved is the snapshot that a user has approved, until the destination knows. ApprovedAt is another backup of the same
	// root, at which a user has done so.
	Approved     uint64 `json:"approved,omitempty"`
	ApprovedAt   int64  `json:"approved_at,omitempty"`
	AcceptMounts bool   `json:"accept_mounts,omitempty"`

	// EvictedThrough is the last job that the destination has been told of.
	EvictedThrough int64     `json:"evicted_through,omitempty"`
	ExpiredAt      time.Time `json:"expired_at,omitzero"`
	// VerifiedAt is when all of the destination was last read, and SourceVerifiedAt all of the source.
	VerifiedAt       time.Time `json:"verified_at,omitzero"`
	SourceVerifiedAt time.Time `json:"source_verified_at,omitzero"`
	// Scrub and SourceScrub are how far the next such readings are.
	Scrub        Pass    `json:"scrub,omitzero"`
	SourceScrub  Pass    `json:"source_scrub,omitzero"`
	ScrubFailure Failure `json:"scrub_failure,omitzero"`
	// Consulted are the other backups that the last repair could fetch from.
	Consulted   []int64 `json:"consulted,omitempty"`
	ScrubWanted bool    `json:"scrub_wanted,omitempty"`
}

// Reading is a state of a source, by its hash, and when its scan began.
type Reading struct {
	State string    `json:"state"`
	At    time.Time `json:"at"`
}

// Pass is a scrub that has read some of its parts.
type Pass struct {
	Began time.Time `json:"began"`
	Next  uint32    `json:"next"` // the From of the next part
	Lost  Problem   `json:"lost,omitzero"`
}

// Failure is that of the last runs.
type Failure struct {
	Count     int    `json:"count"`
	Message   string `json:"message"`
	Transient bool   `json:"transient,omitempty"`
	IsClosed  bool   `json:"is_closed,omitempty"` // its route was, at that hour
	IsFull    bool   `json:"is_full,omitempty"`   // its destination was
}

// Snapshot is one without its files.
type Snapshot struct {
	Number int64     `json:"number"`
	At     time.Time `json:"at"` // by the destination's clock
	Files  int64     `json:"files"`
	Bytes  int64     `json:"bytes"`
	Lost   int64     `json:"lost,omitempty"`
	Pinned int64     `json:"pinned,omitempty"`
}

func snapshotOf(s *pb.SnapshotInfo) Snapshot {
	return Snapshot{Number: int64(s.GetNumber()), At: s.GetTakenAt().AsTime().Truncate(time.Microsecond), Files: int64(s.GetFiles()),
		Bytes: int64(s.GetBytes()), Lost: int64(s.GetLostFiles()), Pinned: int64(s.GetPinned())}
}

// Problem is the paths that have one kind of problem.
type Problem struct {
	Count  uint64   `json:"count"`
	First  []string `json:"first"`
	Detail string   `json:"detail,omitempty"`
}

// Problems are by kind.
type Problems map[pb.BackupProblemKind]Problem

func problemsOf(list []*pb.BackupProblem) Problems {
	all := Problems{}
	for _, p := range list {
		if p.GetCount() > 0 && len(p.GetPaths()) > 0 {
			all[p.GetKind()] = Problem{Count: p.GetCount(), First: p.GetPaths(), Detail: p.GetDetail()}
		}
	}
	return all
}

// The kinds of problems.
const (
	unreadable      = pb.BackupProblemKind_BACKUP_PROBLEM_KIND_UNREADABLE
	busy            = pb.BackupProblemKind_BACKUP_PROBLEM_KIND_BUSY
	mountMissing    = pb.BackupProblemKind_BACKUP_PROBLEM_KIND_MOUNT_MISSING
	noRoom          = pb.BackupProblemKind_BACKUP_PROBLEM_KIND_NO_ROOM
	notStored       = pb.BackupProblemKind_BACKUP_PROBLEM_KIND_NOT_STORED
	damaged         = pb.BackupProblemKind_BACKUP_PROBLEM_KIND_DAMAGED
	inexact         = pb.BackupProblemKind_BACKUP_PROBLEM_KIND_INEXACT
	evictedLost     = pb.BackupProblemKind_BACKUP_PROBLEM_KIND_EVICTED_LOST
	versionLost     = pb.BackupProblemKind_BACKUP_PROBLEM_KIND_VERSION_LOST
	notShown        = pb.BackupProblemKind_BACKUP_PROBLEM_KIND_NOT_SHOWN
	setAside        = pb.BackupProblemKind_BACKUP_PROBLEM_KIND_SET_ASIDE
	corrupt         = pb.BackupProblemKind_BACKUP_PROBLEM_KIND_CORRUPT
	outwardLink     = pb.BackupProblemKind_BACKUP_PROBLEM_KIND_OUTWARD_LINK
	private         = pb.BackupProblemKind_BACKUP_PROBLEM_KIND_PRIVATE
	corruptAtSource = pb.BackupProblemKind_BACKUP_PROBLEM_KIND_CORRUPT_AT_SOURCE
)

// isCurrent reports that the destination has all that the last scan has found.
func (p *Progress) isCurrent() bool {
	lacks := func(kind pb.BackupProblemKind) bool { return p.Problems[kind].Count > 0 }
	return p.Taken.State != "" && p.Taken.State == p.Scanned.State &&
		!slices.ContainsFunc([]pb.BackupProblemKind{unreadable, busy, mountMissing, noRoom, notStored, damaged}, lacks)
}

// Source names the directory that is backed up, as `versions` takes it.
func (b *Backup) Source() string {
	if d := b.Policy.Directories; d != nil {
		return d.From.String()
	}
	return b.From.Name + ":" + b.SourceRoot
}

// Destination names where it goes.
func (b *Backup) Destination() string {
	if d := b.Policy.Directories; d != nil {
		return d.To.String()
	}
	return b.To.Name + ":" + b.TargetRoot
}

// Holder names the destination as --from takes it.
func (b *Backup) Holder() string {
	if d := b.Policy.Directories; d != nil {
		return d.To.String()
	}
	return b.To.Name
}

// hasSourceOf reports another backup of the same directory.
func (b *Backup) hasSourceOf(other *Backup) bool {
	return b.No != other.No && b.Policy.Source == other.Policy.Source && b.SourceRoot == other.SourceRoot &&
		b.Replicates == other.Replicates && b.Upstream == other.Upstream
}

func (b *Backup) sourceAt() rootAt { return rootAt{b.From.No, b.SourceRoot} }

// writesWith reports the backup of another policy that has the same snapshots.
func (b *Backup) writesWith(other *Backup) bool {
	return b.hasSourceOf(other) && b.Target == other.Target && b.TargetRoot == other.TargetRoot
}

// Load reads all backups, the oldest first.
func (s *Service) Load(tx store.Reader) ([]*Backup, error) {
	all, err := selectBackups(tx)
	if err != nil || len(all) == 0 {
		return nil, err
	}
	policies, err := s.o.Policies(tx)
	if err != nil {
		return nil, err
	}
	machines, err := batch.Machines(tx)
	for _, b := range all {
		b.Policy = policies[b.policyNo]
		b.From, b.To = batch.MachineOf(machines, b.Policy.Source), batch.MachineOf(machines, b.Target)
	}
	return all, err
}

// Keep gives a policy exactly these backups. The files of one that it loses stay at their destination.
func (s *Service) Keep(tx *store.Tx, policyNo int64, pairs []Pair) error {
	all, err := selectBackups(tx)
	if err != nil {
		return err
	}
	pairs = slices.Clone(pairs)
	for _, b := range all {
		if b.policyNo != policyNo {
			continue
		}
		if i := slices.Index(pairs, b.Pair); i >= 0 {
			pairs = slices.Delete(pairs, i, i+1)
		} else if err := deleteBackup(tx, b.No); err != nil {
			return err
		}
	}
	for _, pair := range pairs {
		if err := insertBackup(tx, policyNo, pair); err != nil {
			return err
		}
	}
	tx.Hint(s.changed)
	return nil
}

// scopeOf is the part of a root that a policy selects. Its patterns begin with the ID of a root, or exclude a name.
func scopeOf(p *Policy, root string) *pb.BackupScope {
	scope := &pb.BackupScope{Ignore: p.Ignore, IgnoreFromTop: p.IgnoreFromTop, BesideTorrents: p.Directories == nil}
	below := func(pattern string) (rest string, fits bool) {
		first, rest, _ := strings.Cut(strings.TrimRight(pattern, "/"), "/")
		if rest == "" {
			rest = "*"
		}
		return rest, archive.Below(root, first)
	}
	for _, pattern := range p.Selection.Paths {
		if rest, fits := below(pattern); fits {
			scope.Paths = append(scope.Paths, rest)
		}
	}
	for _, pattern := range p.Selection.Exclude {
		if rest, fits := below(pattern); fits {
			scope.Excludes = append(scope.Excludes, rest)
		} else if !strings.Contains(strings.TrimRight(pattern, "/"), "/") {
			scope.Excludes = append(scope.Excludes, pattern)
		}
	}
	if len(p.Selection.Paths) > 0 && len(scope.Paths) == 0 {
		scope.Excludes = []string{"*"}
	}
	return scope
}

// sourceOf describes a daemon's root for the destination, which keeps that beside the snapshots.
func sourceOf(tx store.Reader, m *batch.Machine, root string) (*pb.BackupSource, error) {
	source := &pb.BackupSource{Daemon: m.Name, RootId: root}
	list, err := inventory.SelectStorage(tx, m.No)
	for _, e := range list {
		if e.Entry.GetRootId() == root {
			source.Directory = e.Entry.GetPath()
		}
	}
	return source, err
}
