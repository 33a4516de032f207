package plain

import (
	"io/fs"
	"maps"
	"path"
	"slices"
	"syscall"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/versions"
)

// pastDirectories are those of a folder as of a time, by path.
type pastDirectories struct {
	existed    map[string]bool
	attributes map[string]versions.Attributes // where they are known
	// doubtful have had files since, and a job that logged no directories may have made them for those.
	doubtful map[string]bool
}

// directoriesOf undoes the logs on the directories of a snapshot that is not rewound yet.
func (s *snapshot) directoriesOf(past *versions.Past) pastDirectories {
	dirs := pastDirectories{map[string]bool{}, map[string]versions.Attributes{}, map[string]bool{}}
	for _, d := range s.others {
		if d.kind == archivepb.FileKind_FILE_KIND_DIRECTORY {
			dirs.existed[d.path], dirs.attributes[d.path] = true, s.attributes(d)
		}
	}
	for below, was := range past.Directories {
		name := path.Join(s.res.name, below)
		dirs.existed[name] = was != nil
		if was != nil {
			dirs.attributes[name] = *was
		}
	}
	for below := range past.Trashed {
		dirs.existed[path.Join(s.res.name, below)] = true
	}
	for below, list := range past.Changes {
		if !list[0].Log.Complete {
			markAbove(dirs.doubtful, path.Join(s.res.name, below))
		}
	}
	return dirs
}

func markAbove(set map[string]bool, name string) {
	for dir := path.Dir(name); dir != "." && !set[dir]; dir = path.Dir(dir) {
		set[dir] = true
	}
}

// addDirectories completes a rewound snapshot. One that is above a file is there whatever the logs say, since other programs write
// to a copy too.
func (s *snapshot) addDirectories(dirs pastDirectories) {
	filled, taken := map[string]bool{}, map[string]bool{}
	for _, f := range s.others {
		taken[f.path] = true
	}
	for _, f := range s.files {
		for dir := path.Dir(f.path); dir != "." && !filled[dir]; dir = path.Dir(dir) {
			filled[dir] = true
			s.addDirectory(dir, dirs, s.attributes(f))
		}
	}
	entered := maps.Clone(filled)
	if top := s.res.name; len(s.files)+len(s.others) == 0 && dirs.existed[top] && !dirs.doubtful[top] { // it was empty then
		entered[top] = true
		s.addDirectory(top, dirs, versions.Attributes{})
	}
	for _, dir := range slices.Sorted(maps.Keys(dirs.existed)) {
		parent := path.Dir(dir)
		switch {
		case !dirs.existed[dir] || entered[dir] || !entered[parent] || taken[dir] || findPath(s.files, dir) != nil:
		case dirs.doubtful[dir] && !filled[parent]: // beside files, a missing one does more harm than a spare one
		default:
			entered[dir] = true
			s.addDirectory(dir, dirs, *s.former[parent])
		}
	}
	s.others = byPath(s.others)
}

// addDirectory gives one whose attributes are not known the owner and time of a neighbour, and closes it to everybody else.
func (s *snapshot) addDirectory(name string, dirs pastDirectories, neighbour versions.Attributes) {
	was, known := dirs.attributes[name]
	if !known {
		was = neighbour
		was.Mode = 0o700
	}
	s.enterDirectory(name, was)
}

func (s *snapshot) enterDirectory(name string, was versions.Attributes) {
	s.former[name] = &was
	s.others = append(s.others, &diskFile{path: name, kind: archivepb.FileKind_FILE_KIND_DIRECTORY, there: true,
		stat: beneath.Stat{Mode: fs.ModeDir, UnixMode: syscall.S_IFDIR}})
}
