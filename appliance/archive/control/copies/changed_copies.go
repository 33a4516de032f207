package copies

import (
	"context"
	"time"

	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

// repairShown is how long a change is still reported after its repair, which a policy often makes within seconds.
const repairShown = 2 * time.Minute

// ChangedCopy is a policy's copy whose files were overwritten or removed by something other than a job.
type ChangedCopy struct {
	Wish
	Name          string
	Files         int // the most that one comparison has found
	SourceChanges int // these two as in folder.Difference
	CopyIsAtFault bool
	Since         time.Time
	RepairedAt    time.Time // zero: it still lacks some of the files

	// IsListed: the copy and its source are both there. It is not set after a repair.
	IsListed bool `json:"-"`
}

// IsCurrent reports a change that is to be reported.
func (x *ChangedCopy) IsCurrent(now time.Time) bool {
	if x.RepairedAt.IsZero() {
		return x.IsListed
	}
	return now.Sub(x.RepairedAt).Abs() < repairShown
}

// ChangedCopies lists them, also those that were repaired and are not pruned yet.
func (s *Service) ChangedCopies(ctx context.Context) (list []ChangedCopy, err error) {
	err = s.store.View(ctx, func(tx store.Reader) (err error) {
		list, err = selectChangedCopies(tx)
		return err
	})
	return list, err
}

// TamperedDaemons are those at which many files of copies were changed outside, whether or not they have been repaired since.
func TamperedDaemons(tx store.Reader) (map[int64]bool, error) {
	changes, err := selectChangedCopies(tx)
	return tamperedDaemons(changes), err
}

func tamperedDaemons(changes []ChangedCopy) map[int64]bool {
	files, tampered := map[int64]int{}, map[int64]bool{}
	for _, x := range changes {
		files[x.CopyDaemonNo] += x.Files
		tampered[x.CopyDaemonNo] = files[x.CopyDaemonNo] >= ManyFiles
	}
	return tampered
}

// noteChangedCopy brings the record up to date with a comparison.
func noteChangedCopy(tx *store.Tx, d dueComparison, found *folder.Difference) error {
	if d.PolicyNo == 0 || found.Blind || found.Renamed {
		return nil
	}
	x, err := selectChangedCopy(tx, d.Wish)
	files := found.Outside.Count()
	isOpen := x.Files > 0 && x.RepairedAt.IsZero()
	switch {
	case err != nil, files == 0 && !isOpen:
		return err
	case files == 0:
		x.RepairedAt = tx.Now()
		x.CopyIsAtFault = false // whatever is held from now on has another cause
		return putChangedCopy(tx, x)
	case !isOpen:
		x = ChangedCopy{Wish: d.Wish, Name: inventory.NameOf(d.copy.summary), Since: tx.Now()}
	}
	x.Files = max(x.Files, files)
	x.SourceChanges, x.CopyIsAtFault = found.SourceChanges(), found.CopyIsAtFault()
	return putChangedCopy(tx, x)
}
