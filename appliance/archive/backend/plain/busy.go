package plain

import (
	"slices"
	"strings"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/backend/content"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/capture"
	"signalbox/appliance/archive/files/folder"
)

// leftAsBusy are the extras of a file that is not carried because it is being written.
func leftAsBusy(why string) content.Extras { return content.Extras{Reason: "busy: " + why, Busy: true} }

var openDatabase = leftAsBusy("it is part of a database that is in use")

// leaveOutDatabases takes the SQLite databases that are in use out of a folder, with their companions. Files that are copied one by
// one would not make a consistent database, and an open one must not be evicted.
func (s *snapshot) leaveOutDatabases() {
	suspects := map[string]bool{}
	if findPath(s.Files, s.res.name) != nil { // the companions of a file at the top of a root are no part of its tree
		if _, err := s.Root.Lstat(s.res.top() + folder.WAL); err == nil {
			suspects[s.res.name] = false
		}
	}
	for f := range s.entries() {
		if database, isCompanion := folder.DatabaseOf(f.Path); isCompanion || f.Extra().Busy {
			suspects[database] = suspects[database] || f.Extra().Busy
		}
	}
	inUse := map[string]bool{}
	for database, changes := range suspects {
		if name := s.res.onDisk(database); capture.IsDatabase(s.Root, name) && (changes || s.Root.InUse(name)) {
			inUse[database] = true
		}
	}
	if len(inUse) == 0 {
		return
	}
	var places []int
	for i, f := range s.Files {
		if database, _ := folder.DatabaseOf(f.Path); inUse[database] && f.Stat.Mode.IsRegular() {
			places = append(places, i)
		}
	}
	s.setAside(places, openDatabase)
}

// findPath searches a sorted list; nil if it lacks the path.
func findPath(list []*content.File, path string) *content.File {
	if i, found := slices.BinarySearchFunc(list, path, func(f *content.File, path string) int { return strings.Compare(f.Path, path) }); found {
		return list[i]
	}
	return nil
}

// isPartOfDatabase reports a companion at the top of a root that is no resource of its own: that of an open database, or the shared
// memory, which SQLite rebuilds.
func isPartOfDatabase(root *beneath.Root, name string) bool {
	database, isCompanion := folder.DatabaseOf(name)
	return isCompanion && capture.IsDatabase(root, database) && (name == database+folder.SHM || root.InUse(database))
}

// busyNote is that of the first file that is left out as busy; "" if none is.
func (s *snapshot) busyNote() string {
	for _, f := range s.Others {
		if f.Extra().Busy {
			return archive.Clip(f.Extra().Reason, 512)
		}
	}
	return ""
}
