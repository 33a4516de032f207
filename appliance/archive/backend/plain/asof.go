package plain

import (
	"context"
	"encoding/hex"
	"path"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/archive/files/versions"
	"signalbox/appliance/archive/files/xattr"
)

// oldVersion is a file of a folder as of a time that no longer is the present one.
type oldVersion struct {
	name   string // below the root
	sha256 string // that it had when it was retired; may be empty
}

// attributes are those that an entry had at the snapshot's time.
func (s *snapshot) attributes(f *diskFile) versions.Attributes {
	if was := s.former[f.path]; was != nil {
		return *was
	}
	return versions.AttributesOf(f.stat)
}

// linkIsCertain is false for a version from a trash without a log. What that job added is not known, so the snapshot may also have
// the file under its later name, which shares its bytes and never was a link to it.
func (s *snapshot) linkIsCertain(f *diskFile) bool {
	old, isOld := s.old[f.path]
	return !isOld || old.sha256 != ""
}

// diskName is where a file of the snapshot lies below the root.
func (s *snapshot) diskName(f *diskFile) string {
	if old, ok := s.old[f.path]; ok {
		return old.name
	}
	return s.res.onDisk(f.path)
}

func findPath(sorted []*diskFile, name string) *diskFile {
	i, found := slices.BinarySearchFunc(sorted, name, func(f *diskFile, name string) int { return strings.Compare(f.path, name) })
	if !found {
		return nil
	}
	return sorted[i]
}

// rewind turns the snapshot of a folder into that of its resource's time.
func (s *snapshot) rewind(ctx context.Context) error {
	if s.res.asOf.Equal(archive.Latest) { // nothing is undone, so its hard links stay
		return nil
	}
	logs, err := versions.History(ctx, s.root, s.res.top())
	if err != nil {
		return err
	}
	past, err := versions.AsOf(ctx, s.root, logs, s.res.asOf)
	if err != nil {
		return err
	}
	if past.First != nil {
		return backend.Fail("INVALID_ARGUMENT", "%s was first copied here at %s, so it has no earlier version", shown(s.res.name),
			past.First.At.Format(time.RFC3339)).With(archive.DetailFirstCopied, past.First.At.Format(time.RFC3339))
	}
	dirs := s.directoriesOf(past)
	changed := func(f *diskFile) bool { return past.Changes[folder.Below(f.path)] != nil }
	s.files, s.old = slices.DeleteFunc(slices.Clone(s.files), changed), map[string]oldVersion{}
	s.others = slices.DeleteFunc(slices.Clone(s.others), func(f *diskFile) bool { return f.stat.Mode.IsDir() || changed(f) })
	for below, list := range past.Changes {
		if list[0].Kind != versions.Added {
			if err := s.addOld(ctx, path.Join(s.res.name, below), list); err != nil {
				return err
			}
		}
	}
	s.files = byPath(s.files)
	s.former, s.past = map[string]*versions.Attributes{}, past
	for below, was := range past.Files {
		if f := findPath(s.files, path.Join(s.res.name, below)); f != nil {
			s.former[f.path] = was
		}
	}
	s.addDirectories(dirs)
	s.closeWithoutACLs()
	s.groupLinks()
	return nil
}

// closeWithoutACLs narrows the former modes of the names that have lost their ACLs. An ACL's mask must not become the group's rights.
func (s *snapshot) closeWithoutACLs() {
	for name, was := range s.former {
		if was.ACLBits == 0 {
			continue
		}
		if present, _ := s.root.Xattrs(s.diskName(&diskFile{path: name})); present[xattr.AccessACL] == "" {
			was.Mode &^= was.ACLBits
		}
	}
}

// addOld enters the version that the first of a path's changes has retired. An undo may have moved it back since, so that it is a
// later version or the present file.
func (s *snapshot) addOld(ctx context.Context, name string, changes []versions.Version) error {
	want := changes[0].SHA256
	places := []string{changes[0].Name()}
	if lost := changes[0].Lost; lost != "" {
		want, places = lost, nil
	}
	for _, later := range changes[1:] {
		if want != "" && later.SHA256 == want {
			places = append(places, later.Name())
		}
	}
	if want != "" && len(changes) > 1 {
		places = append(places, s.res.onDisk(name))
	}
	for _, place := range places {
		if st, err := s.root.Lstat(place); err == nil && !st.Mode.IsDir() {
			s.old[name] = oldVersion{place, want}
			return walker{snapshot: s}.add(ctx, &diskFile{path: name})
		}
	}
	return walker{snapshot: s}.leave(&diskFile{path: name}, extras{reason: folder.NoteVersionLost})
}

// setAsideDamaged leaves out the versions that no longer have the bytes with which they were retired.
func (s *snapshot) setAsideDamaged() {
	var damaged []int
	for i := 0; len(s.old) > 0 && i < len(s.files); i++ {
		f := s.files[i]
		if want := s.old[f.path].sha256; want != "" && want != hex.EncodeToString(f.digest[:]) {
			damaged = append(damaged, i)
		}
	}
	if len(damaged) > 0 {
		s.setAside(damaged, extras{reason: folder.NoteVersionLost})
	}
}
