package copies

import (
	"context"
	"path"
	"slices"
	"time"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

// RemovalState is what a user has decided about a Removal.
type RemovalState string

// The states.
const (
	RemovalHeld     RemovalState = "held"
	RemovalApproved RemovalState = "approved" // the files count as deleted
	RemovalSkipped  RemovalState = "skipped"  // the files count as evicted
)

// Removal is the files that a source lacked when it was first compared after a restore of the server's database. They were deleted,
// or evicted in the time that was lost. Until a user approves their removal from the copies, they count as evicted.
type Removal struct {
	ID         uuid.UUID
	DaemonNo   int64
	Daemon     string
	ResourceID string
	Name       string // of the folder
	Files      folder.Group
	State      RemovalState
	HeldAt     time.Time

	afterJobNo int64
}

func (r *Removal) eviction() eviction {
	return eviction{jobNo: r.afterJobNo, source: place{r.DaemonNo, r.ResourceID}, name: r.Name, removal: r.ID}
}

// withRemovals adds to a list of evictions the removals that count as such.
func withRemovals(list []eviction, removals []*Removal) []eviction {
	for _, r := range removals {
		if r.State != RemovalApproved {
			list = append(list, r.eviction())
		}
	}
	return list
}

// restoredMirror is the key of a history that is from a backup.
type restoredMirror struct {
	copy     Location
	sourceNo int64
}

// restoreMark says when that was, and whether a policy that does not refresh has compared the copy since.
type restoreMark struct {
	at       time.Time
	compared bool
}

// settlesRestore reports a comparison that is to find out which files have left the source in the time that a restore has lost.
func settlesRestore(tx store.Reader, r *Comparison, d *dueComparison, restored map[restoredMirror]restoreMark) (bool, error) {
	if len(restored) == 0 || d.copy == nil || r.PolicyNo == 0 || r.JobNo != 0 || r.Renamed || r.Blind || r.Made() && !r.Adopted {
		return false, nil
	}
	mark, found := restored[restoredMirror{Location{r.CopyDaemonNo, FolderPath(d.copy.summary)}, r.DaemonNo}]
	if !found || d.folder != nil {
		return found && (d.rule.Refresh || !mark.compared), nil
	}
	if left, err := selectLeftAfter(tx, r.Wish, mark.at); err != nil || !left {
		return false, err
	}
	unhashed, err := inventory.SelectUnhashed(tx, r.DaemonNo)
	hashing := slices.ContainsFunc(unhashed.Named, func(s *pb.ResourceSummary) bool { return s.GetResource().GetResourceId() == r.ResourceID })
	return !hashing && unhashed.Others == 0, err
}

// settleVanished holds the removal of a whole folder, which has left its source since the backup.
func (c *comparer) settleVanished(ctx context.Context, d dueComparison) error {
	copied, err := c.load(ctx, d.copy)
	if err != nil {
		return err
	}
	var mirror *Mirror
	if err := c.store.View(ctx, func(tx store.Reader) error {
		// The inventory no longer says where the folder was, but its claim to the copy does.
		at := Location{d.CopyDaemonNo, FolderPath(d.copy.summary)}
		claims, err := ClaimsTo(tx, at)
		i := slices.IndexFunc(claims, func(claim Claim) bool { return claim.IsOf(d.DaemonNo, d.ResourceID) })
		if err != nil || i < 0 {
			return err
		}
		was := claims[i].Source.Summary()
		was.Resource.ResourceId = d.ResourceID
		mirror, err = LoadMirror(tx, d.DaemonNo, was, at, d.CopyResourceID)
		return err
	}); err != nil || mirror == nil {
		return err
	}
	ignore, _ := folder.ParseIgnore(d.rule.Ignore) // The patterns were checked when the policy was stored.
	folder.Compare(&folder.Listing{}, &copied.Listing, folder.Terms{Ignore: ignore}, &mirror.History)
	mirror.findDoubtful(nil, copied.Files)
	return c.store.Update(ctx, "hold the removal of a folder", func(tx *store.Tx) error {
		tx.Hint(func() { c.o.Hub.Wake(ComparisonsKey{}) })
		return settleRestore(tx, d, mirror)
	})
}

// findDoubtful notes what else only the copy has, after a comparison. A new file may have taken the name of an evicted one, and a
// file may have been both copied and evicted in the time that was lost.
func (m *Mirror) findDoubtful(source, copied []folder.File) {
	for _, f := range copied {
		explained := folder.Contains(source, f) || folder.Contains(m.Unexplained, f) || folder.Contains(m.Deleted, f) || m.IsEvicted(f)
		if !explained && f.Distinctive() {
			m.doubtful = append(m.doubtful, f)
		}
	}
}

// settleRestore stores what the first comparison after a restore has found.
func settleRestore(tx *store.Tx, d dueComparison, m *Mirror) error {
	if err := insertDoubtful(tx, m.doubtful); err != nil {
		return err
	}
	if d.folder != nil && !d.rule.Refresh { // Nothing is removed yet, so nothing needs to be held.
		return markRestoredCompared(tx, m)
	}
	return holdRemoval(tx, d.source(), m)
}

// holdRemoval stores the files that a comparison could not explain. Whatever leaves the source from now on was deleted.
func holdRemoval(tx *store.Tx, source place, m *Mirror) error {
	if err := deleteRestoredMirror(tx, m); err != nil || len(m.Unexplained) == 0 {
		return err
	}
	r := &Removal{ID: uuid.New(), DaemonNo: source.daemonNo, ResourceID: source.resource, Name: path.Base(m.Copy.Path)}
	for _, f := range m.Unexplained {
		r.Files.Add(f.Path, f.Size)
	}
	return insertRemoval(tx, r, m.Unexplained)
}

// returnedRemovals finds the held removals whose files are all back at the source, as after its disk was mounted or restored.
func returnedRemovals(tx store.Reader, source *loadedFolder) (ids []uuid.UUID, err error) {
	removals, err := selectRemovalsFrom(tx, source.at)
	if err != nil {
		return nil, err
	}
	for _, r := range removals {
		if r.State != RemovalHeld {
			continue
		}
		files, err := selectRemovalFiles(tx, r.ID)
		if err != nil {
			return nil, err
		}
		if folder.Lacks(files, &source.Listing).Count == 0 {
			ids = append(ids, r.ID)
		}
	}
	return ids, nil
}

// DecideRemoval decides about a Removal or HeldVersions. It reports false if that is no longer held.
func (s *Service) DecideRemoval(tx *store.Tx, id uuid.UUID, state RemovalState) (found bool, err error) {
	list, err := selectHeldRemoval(tx, id)
	if err != nil {
		return false, err
	}
	if len(list) == 0 {
		return decideHeldVersions(tx, id, state)
	}
	s.mayCompare(tx)
	return true, updateRemoval(tx, list[0], state)
}
