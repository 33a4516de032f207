package plain

import (
	"context"
	"iter"
	"path"
	"slices"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/archive/files/versions"
)

// recordedEntries yields the snapshot as a state has it.
func (s *snapshot) recordedEntries() iter.Seq[*versions.Entry] {
	return versions.Entries(&fileList{s: s, list: s.files}, &fileList{s: s, list: s.others})
}

// discountOutside corrects a hashed folder as of a time by its recorded state, as far as other programs have changed the copy. It marks
// what they have added or edited, names what they have removed, and takes attributes from the state.
func (s *snapshot) discountOutside() error {
	if s.res.asOf.IsZero() || s.m != nil || s.res.emptied != nil {
		return nil
	}
	state, err := versions.OpenState(s.root, s.res.top(), "")
	if state == nil {
		return err
	}
	defer state.Close()
	s.recordedSince, s.outside = state.Since, map[string]archivepb.OutsideChange{}
	if s.former == nil {
		s.former = map[string]*versions.Attributes{}
	}
	var missing []*versions.Entry
	needed := map[string]bool{} // directories above what was backed up
	err = state.Walk(s.recordedEntries(), func(was, is *versions.Entry) error {
		if is == nil {
			if !s.past.Decides(was) && (was.MissingSince.IsZero() || s.res.asOf.Before(was.MissingSince)) {
				missing = append(missing, was)
			}
			return nil
		}
		name := path.Join(s.res.name, is.Path)
		switch {
		case s.past.Decides(is):
		case was == nil && !needed[name]:
			s.outside[name] = archivepb.OutsideChange_OUTSIDE_CHANGE_ADDED
			return nil
		case was == nil:
		case !is.Same(was.File):
			s.outside[name] = archivepb.OutsideChange_OUTSIDE_CHANGE_EDITED
		case s.past.Attributes(is) == nil && !is.Attributes.Equal(was.Attributes):
			s.former[name] = &was.Attributes
		}
		markAbove(needed, name)
		return nil
	})
	if err != nil {
		return err
	}
	return s.addMissing(missing)
}

// addMissing enters the directories, and names the files. The files come first in the list, and a parent before its children.
func (s *snapshot) addMissing(missing []*versions.Entry) error {
	before := s.others
	s.others = slices.Clone(before)
	isDir := map[string]bool{".": true}
	for _, f := range before {
		isDir[f.path] = f.kind == archivepb.FileKind_FILE_KIND_DIRECTORY
	}
	for _, wantDirs := range []bool{true, false} {
		for _, e := range missing {
			name := path.Join(s.res.name, e.Path)
			_, taken := isDir[name]
			if e.IsDir() != wantDirs || taken || findPath(s.files, name) != nil || !isDir[path.Dir(name)] {
				continue
			}
			isDir[name] = wantDirs
			if wantDirs {
				s.addDirectory(name, pastDirectories{attributes: map[string]versions.Attributes{name: e.Attributes}}, e.Attributes)
			} else if err := (walker{snapshot: s}).leave(&diskFile{path: name}, extras{reason: folder.NoteRemovedOutside}); err != nil {
				return err
			}
		}
	}
	s.others = byPath(s.others)
	return nil
}

// startState gives a state to a copy that no job has written since the upgrade or its adoption. The server has compared the tree of
// that fingerprint with its source.
func (b *Backend) startState(ctx context.Context, root Root, o *archivepb.FolderOrigin) error {
	return versions.StartState(root.Dir, o.GetPath(), b.o.Clock.Now().UTC(), func() (iter.Seq[*versions.Entry], error) {
		st, err := root.Dir.Lstat(o.GetPath())
		if err != nil {
			return nil, err
		}
		s, err := b.current(ctx, idOfTree(root.ID, o.GetPath(), st), false)
		if err != nil {
			return nil, err
		}
		if err := b.complete(ctx, s, backend.TreeOptions{CachedOnly: true}); err != nil {
			return nil, err
		}
		if now, err := s.fingerprint(); err != nil || now != o.GetFingerprint() {
			return nil, backend.Fail("STALE_FINGERPRINT", "%s has changed since it was compared", shown(s.res.name))
		}
		return s.recordedEntries(), nil
	})
}
