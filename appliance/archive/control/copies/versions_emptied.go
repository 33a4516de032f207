package copies

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"signalbox/appliance/archive"
	"signalbox/appliance/kit/human"
)

// chooseOriginals has the folders of a directory come back as their originals were, and warns of those that were emptied.
func (s *Service) chooseOriginals(ctx context.Context, c *catalog, r *Restoration, at time.Time) error {
	can := map[*Machine]bool{}
	for _, m := range c.machines {
		var err error
		if can[m], err = s.can(ctx, m, archive.CapVersions); err != nil {
			return err
		}
	}
	var empty, refilled, cut []string
	wiped := wipedRoots(r.Folders)
	for i := range r.Folders {
		f := &r.Folders[i]
		f.AsOriginal = can[f.From.Daemon]
		a := archive.AbsenceAt(f.From.recorded, cmp.Or(at, archive.Latest))
		label := c.label(cmp.Or(f.From.home, f.From.location()))
		switch {
		case !archive.IsEmptied(a):
		case at.IsZero() && wiped[f.Root]:
			f.AsOriginal, refilled = false, append(refilled, label)
		case a.GetMoreDirectories():
			empty, cut = append(empty, label), append(cut, label)
		default:
			empty = append(empty, label)
		}
	}
	if len(empty) > 0 {
		r.Warnings = append(r.Warnings, fmt.Sprintf("restored without files, because emptied at the source: %s; to bring the files of one back, "+
			"name it, as in `signalbox versions restore %s`", NamesOf(empty), human.ShellWord(empty[0])))
	}
	if len(cut) > 0 {
		r.Warnings = append(r.Warnings, "too many empty directories were left to record them all, in "+NamesOf(cut))
	}
	if len(refilled) > 0 {
		r.Warnings = append(r.Warnings, "restored with their files, because most folders of the directory were emptied: "+NamesOf(refilled))
	}
	return nil
}

// wipedRoots are those of which most folders are emptied now. Like the deletion of most, that is taken for a disaster.
func wipedRoots(folders []FolderRestore) map[string]bool {
	emptied, others := map[string]int{}, map[string]int{}
	for _, f := range folders {
		switch {
		case archive.IsEmptied(archive.AbsenceAt(f.From.recorded, archive.Latest)):
			emptied[f.Root]++
		case !IsBare(f.From.Summary):
			others[f.Root]++
		}
	}
	wiped := map[string]bool{}
	for root, n := range emptied {
		wiped[root] = others[root] == 0 || n > others[root]
	}
	return wiped
}
