package copies

import (
	"context"
	"path"
	"slices"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

// PresentFolder is at the destination of a restore, in a directory that is restored.
type PresentFolder struct {
	Summary *pb.ResourceSummary
	Label   string
	// RootPath is that of its root, as in pb.StorageEntry; it may be empty.
	RootPath string
	// HasCopy: the backup has a folder for its place, and so knows when that existed.
	HasCopy bool
}

// addOthers lists the folders that a restore may have to remove. One without a copy counts only in a directory that the backup was made
// of: whatever else the destination has is none of its business.
func (s *Service) addOthers(ctx context.Context, c *catalog, r *Restoration, fit []*Keeper, w RestoreWish) error {
	if can, err := s.can(ctx, r.To, archive.CapVersions); err != nil || !can {
		r.Warnings = append(r.Warnings, "daemon "+r.To.Name+" has a torrent client, and removes no whole folders or loose files")
		return err
	}
	restored, own := map[string]bool{}, map[string]bool{}
	for _, f := range r.Folders {
		dir := path.Join(f.Root, f.Dir)
		restored[dir] = true
		own[dir] = own[dir] || f.From.home == Location{r.To.No, path.Join(dir, f.From.Path)}
	}
	copied := map[string]bool{}
	for _, k := range fit {
		if root, dir, err := c.restoreDir(k, r.To.No, w); err == nil { // otherwise it has no place
			copied[path.Join(root, dir, k.Path)] = true
		}
	}
	// A folder of unknown origin among the copies may be the backup of its namesake.
	mayHaveCopy := func(k *Keeper) bool {
		return slices.ContainsFunc(c.byName[k.Path], func(other *Keeper) bool {
			return other.Daemon != r.To && other.isStray() && slices.ContainsFunc(r.Folders, func(f FolderRestore) bool {
				return f.From.Daemon == other.Daemon && path.Dir(f.From.location().Path) == path.Dir(other.location().Path)
			})
		})
	}
	var spared []string
	for _, k := range c.keepers {
		at := k.location()
		switch dir := path.Dir(at.Path); {
		case k.Daemon != r.To || !restored[dir] || !k.isContent():
		case slices.ContainsFunc(r.Links, func(x LinkRestore) bool { return x.Root == dir && x.inPlace[k.Path] }):
		case copied[at.Path] || own[dir] && !k.original && !mayHaveCopy(k):
			r.Others = append(r.Others, PresentFolder{Summary: k.Summary, Label: c.label(at), RootPath: k.root.GetPath(), HasCopy: copied[at.Path]})
		default:
			spared = append(spared, c.label(at))
		}
	}
	if len(spared) > 0 {
		r.Warnings = append(r.Warnings, "not removed, because they are not known to belong to this backup: "+NamesOf(spared))
	}
	return nil
}
