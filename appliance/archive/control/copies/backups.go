package copies

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/store"
)

// A backup has the history of its folders, and its own scrubs and alerts. The inventory reports nothing about them.

// Backup is the two ends of one.
type Backup struct {
	SourceNo, TargetNo     int64
	SourceRoot, TargetRoot string
	Target                 string // the name of the daemon
	Replicates             bool
	// Selects reports a folder of the source that its policy covers.
	Selects func(*pb.ResourceSummary) bool
	// SafeAsOf is zero unless it is safe, and Reason says why. Only Backups.Judged sets them.
	SafeAsOf time.Time
	Reason   string
}

// Backups is the service that runs them.
type Backups interface {
	Ends(store.Reader) ([]Backup, error)
	Judged(context.Context) ([]Backup, error)
	// ScrubAt has those at a daemon read from its disk now.
	ScrubAt(tx *store.Tx, daemonNo int64) (n int, bytes uint64, err error)
}

// Reads reports a folder that is backed up by it.
func (b Backup) Reads(x *Copy) bool {
	s := x.Summary
	return !b.Replicates && x.DaemonNo == b.SourceNo && s.GetContentRootId() == b.SourceRoot && plain(s.GetResource().GetIdentity()) && b.Selects(s)
}

// Writes reports a folder that may be part of its plain copy. One that a job has brought from elsewhere is not.
func (b Backup) Writes(x *Copy) bool {
	s := x.Summary
	if x.DaemonNo != b.TargetNo || s.GetContentRootId() != b.TargetRoot || !plain(s.GetResource().GetIdentity()) {
		return false
	}
	source := place{b.SourceNo, archive.FolderID(b.SourceRoot, placeInRoot(s))}
	return (x.origin == place{} || x.origin == source) &&
		b.Selects(&pb.ResourceSummary{ContentRootId: b.SourceRoot, RelativeDir: s.GetRelativeDir(), Resource: s.GetResource()})
}

func placeInRoot(s *pb.ResourceSummary) string {
	return path.Join(s.GetRelativeDir(), inventory.NameOf(s))
}

// backupList finds the folders of backups.
type backupList []Backup

func (all backupList) has(x *Copy) bool {
	return slices.ContainsFunc(all, func(b Backup) bool { return b.Reads(x) || b.Writes(x) })
}

// ofBackup returns the test for a folder of a backup. It reads the backups when it is first used.
func (s *Service) ofBackup(tx store.Reader) func(daemonNo int64, m *pb.ResourceSummary) (bool, error) {
	ends := sync.OnceValues(func() ([]Backup, error) { return s.o.Backups().Ends(tx) })
	return func(daemonNo int64, m *pb.ResourceSummary) (bool, error) {
		if !plain(m.GetResource().GetIdentity()) {
			return false, nil
		}
		all, err := ends()
		if err != nil || len(all) == 0 {
			return false, err
		}
		x := &Copy{DaemonNo: daemonNo, Summary: m}
		x.origin, err = selectOrigin(tx, place{daemonNo, m.GetResource().GetResourceId()})
		return backupList(all).has(x), err
	}
}

// judge gives each folder that is backed up the verdict of its backups, and their copies. Those then need no rows of their own.
func (all backupList) judge(list []*Content, machines []*Machine) []*Content {
	byName, shown := map[string][]*Copy{}, map[*Copy]bool{}
	for _, c := range list {
		byName[c.Name] = append(byName[c.Name], c.Own().Copies...)
	}
	judged := map[*Content]bool{}
	for _, c := range list {
		var safe, others []string
		for _, b := range all {
			i := slices.IndexFunc(c.Own().Copies, b.Reads)
			if i < 0 {
				continue
			}
			source := c.Own().Copies[i]
			j := slices.IndexFunc(byName[c.Name], func(x *Copy) bool {
				return b.Writes(x) && x.Summary.GetRelativeDir() == source.Summary.GetRelativeDir()
			})
			if j >= 0 {
				if x := byName[c.Name][j]; c.listed(x.place()) == nil {
					c.Copies, shown[x] = append(slices.Clip(c.Copies), x), true
				}
			}
			switch target := machineByNo(machines, b.TargetNo); {
			case b.SafeAsOf.IsZero():
				others = append(others, fmt.Sprintf("its backup at %s is not safe: %s", b.Target, b.Reason))
			case isNewer(source, b.SafeAsOf, c.now), j < 0 && target != nil && target.lacks(c.Name, b.SafeAsOf) && !NoContent(source.Summary):
				others = append(others, fmt.Sprintf("it has changed since its last backup to %s", b.Target))
			default:
				safe = append(safe, "it is backed up to "+b.Target)
			}
		}
		if len(safe)+len(others) == 0 {
			continue
		}
		sortCopies(c.Copies)
		c.Pairs = nil
		c.judge(c.now, c.maxAge)
		if c.Verdict, c.Reason, judged[c] = Safe, strings.Join(append(safe, others...), "; "), true; len(safe) == 0 {
			c.Verdict = Unproven
		}
	}
	list = slices.DeleteFunc(list, func(c *Content) bool {
		return !judged[c] && len(c.Absent) == 0 && !slices.ContainsFunc(c.Copies, func(x *Copy) bool { return !shown[x] })
	})
	qualify(list)
	return list
}

// isNewer reports a folder with a file that was written after a time. One from the future tells nothing.
func isNewer(x *Copy, than, now time.Time) bool {
	written := x.Summary.GetNewestMtime().AsTime()
	return written.After(than) && !written.After(now)
}

// lacks reports a daemon whose list since a time has no folder of the name that is still to be hashed.
func (m *Machine) lacks(name string, since time.Time) bool {
	return m.ListedAt.After(since) && m.Unhashed.Others == 0 &&
		!slices.ContainsFunc(m.Unhashed.Named, func(r *pb.ResourceSummary) bool { return inventory.NameOf(r) == name })
}
