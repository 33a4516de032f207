package snapshot

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"signalbox/appliance/archive/files/beneath"
)

// Cause says why a path has a problem.
type Cause string

// The causes.
const (
	Unreadable   Cause = "unreadable"
	Busy         Cause = "busy"          // a program was writing the file
	MountMissing Cause = "mount_missing" // what the parent snapshot found mounted there is not
	NoRoom       Cause = "no_room"
	NotStored    Cause = "not_stored" // the file system refuses the name, the size or the change
	Damaged      Cause = "damaged"    // the backup has lost the content
	Taken        Cause = "taken"      // a torrent or another backup has the path in the plain copy
	Inexact      Cause = "inexact"    // the file is restored, but not with all its attributes
)

// Problem is what an operation could not do for one path, and for all that is below it.
type Problem struct {
	Path   string `json:"path"`
	Cause  Cause  `json:"cause"`
	Detail string `json:"detail,omitempty"`
}

// ErrChanged is the error of a Content whose file no longer has the wanted bytes.
var ErrChanged = errors.New("it changed while it was copied")

// problemOf is false for an error that is not about one path, and so ends the operation.
func problemOf(path string, err error) (Problem, bool) {
	p := Problem{Path: path, Detail: err.Error()}
	switch code := beneath.CodeOf(err); {
	case errors.Is(err, ErrChanged) || code == beneath.Busy:
		p.Cause = Busy
	case errors.Is(err, ErrDamaged):
		p.Cause = Damaged
	case errors.Is(err, errTaken):
		p.Cause = Taken
	case code == beneath.NoSpace:
		p.Cause = NoRoom
	case slices.Contains([]beneath.Code{beneath.PermissionDenied, beneath.FilesystemLimit, beneath.PathUnsafe, beneath.PathConflict,
		beneath.Unsupported, beneath.NotFound}, code):
		p.Cause = NotStored
	}
	return p, p.Cause != ""
}

// ignoreProblem drops an error that is about one path.
func ignoreProblem(err error) error { return problems{}.note("", err) }

// problems has the first problem of each path.
type problems map[string]Problem

func (all problems) add(p Problem) {
	if _, has := all[p.Path]; !has {
		all[p.Path] = p
	}
}

// note records an error that is about one path, and returns any other.
func (all problems) note(path string, err error) error {
	if err == nil {
		return nil
	}
	p, ok := problemOf(path, err)
	if !ok {
		return err
	}
	all.add(p)
	return nil
}

func (all problems) paths() pathSet {
	set := pathSet{}
	for path := range all {
		set.add(path)
	}
	return set
}

func (all problems) sorted() []Problem {
	return slices.SortedFunc(maps.Values(all), func(a, b Problem) int { return strings.Compare(a.Path, b.Path) })
}
