package preflight

import (
	"path"
	"slices"

	known "signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/archive/files/sniff"
	"signalbox/store"
)

// A file that a backup's destination lacks has no copy to be compared with. It is judged by what the histories remember of it.

// readBackedUp reads the history of the copy at the destination, or without a copy those of all backups.
func (f *Facts) readBackedUp(tx store.Reader) (err error) {
	top, source := f.SourceTree.top(), f.mirror.Source
	f.backedUp = map[string][]*folder.History{top: {&f.mirror.History}}
	if f.standing() != nil {
		return nil
	}
	if f.backedUp[top], err = known.BackupHistories(tx, source); err != nil {
		return err
	}
	if len(f.SourceTree.Files) != 1 || f.SourceTree.Files[0].Path != top {
		return nil
	}
	// A loose file that was renamed has its history under the former name.
	for _, former := range sniff.WithoutSuffixes(top) {
		original, copied := sibling(source, former), sibling(f.mirror.Copy, former)
		stays, err := original.IsListed(tx)
		if err != nil {
			return err
		}
		hasCopy, err := copied.IsListed(tx)
		if err != nil {
			return err
		}
		if stays || hasCopy {
			continue
		}
		if f.backedUp[former], err = known.BackupHistories(tx, original); err != nil {
			return err
		}
	}
	return nil
}

func sibling(of known.Location, name string) known.Location {
	return known.Location{DaemonNo: of.DaemonNo, Path: path.Join(path.Dir(of.Path), name)}
}

// garbledWithoutCopy is Baseline.Garbled.
func (f *Facts) garbledWithoutCopy() (garbled folder.Group) {
	if f.backedUp == nil {
		return garbled
	}
	var copied, source *paths
	if f.compared != nil {
		copied = f.compared.at
	}
	isGone := func(name string) bool {
		if source == nil {
			source = f.SourceTree.byPath()
		}
		return source.get(name) == nil && copied.get(name) == nil
	}
	for s := range f.requestedFiles {
		if s.Kind != kindRegular || copied.get(s.Path) != nil {
			continue
		}
		isGarbled := f.hasLostClass(s, s.Path)
		if s.Class == sniff.Random && !sniff.IsCompressed(s.Path) {
			replaces := func(former string) bool { return f.hasLostClass(s, former) && isGone(former) }
			isGarbled = isGarbled || slices.ContainsFunc(sniff.WithoutSuffixes(s.Path), replaces)
		}
		if isGarbled && !f.isBackedUp(s) {
			garbled.Add(s.Path, s.Logical)
		}
	}
	return garbled
}

// hasLostClass reports a file that is no longer what a backup had under a path.
func (f *Facts) hasLostClass(s *File, name string) bool {
	return slices.ContainsFunc(f.backedUp[folder.Top(name)], func(h *folder.History) bool { return h.IsGarbled(folder.Below(name), s.sniffed()) })
}

// isBackedUp reports a file that a backup has taken as it is, so that the older history of another does not count.
func (f *Facts) isBackedUp(s *File) bool {
	return slices.ContainsFunc(f.backedUp[folder.Top(s.Path)], func(h *folder.History) bool { return h.HasSeen(s.inFolder()) })
}
