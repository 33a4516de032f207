package copies

import (
	"crypto/sha256"
	"iter"
	"path"
	"slices"
	"strings"

	"signalbox/appliance/archive/files/folder"
)

// maxTwins limits the directories that are remembered for one content.
const maxTwins = 8

// identifiable reports a file that can be recognized under any name.
func identifiable(f folder.File) bool { return f.Distinctive() && f.Digest != [sha256.Size]byte{} }

// anonymous reports an empty file or a link, which only its path tells from others.
func anonymous(f folder.File) bool {
	return f.Size == 0 && f.Kind != folder.Directory && !folder.Litter().Ignores(f.Path, false)
}

// dirMove is what differs between the old and the new directory of a file. Both are "" or end with a slash.
type dirMove struct{ from, to string }

func dirMoveOf(from, to string) dirMove {
	for from != "." && to != "." && path.Base(from) == path.Base(to) {
		from, to = path.Dir(from), path.Dir(to)
	}
	return dirMove{strings.TrimPrefix(from+"/", "./"), strings.TrimPrefix(to+"/", "./")}
}

// finder recognizes evicted files in a folder.
type finder struct {
	files []folder.File
	dirs  map[folder.File][]string // by content
	moves map[string][]string      // where directories have gone, by their old paths
}

// newFinder learns from the evicted files that a folder has where their directories have gone. With samePaths, it is known to be the
// folder that had them.
func newFinder(in *loadedFolder, evicted []folder.File, samePaths bool) *finder {
	d := &finder{files: in.Files, dirs: map[folder.File][]string{}, moves: map[string][]string{}}
	wasEvicted := map[folder.File]bool{} // from a bin, where they therefore belong
	for _, f := range evicted {
		if folder.IsDiscarded(f.Path, false) {
			wasEvicted[f] = true
		}
	}
	for _, f := range in.Files {
		if folder.IsDiscarded(f.Path, false) && !wasEvicted[f] {
			continue
		}
		if dirs := d.dirs[f.Content()]; len(dirs) < maxTwins {
			d.dirs[f.Content()] = append(dirs, path.Dir(f.Path))
		}
	}
	known := map[dirMove]bool{}
	if samePaths {
		known[dirMove{}] = true
	}
	for _, f := range evicted {
		if !identifiable(f) {
			continue
		}
		for _, dir := range d.dirs[f.Content()] {
			known[dirMoveOf(path.Dir(f.Path), dir)] = true
		}
	}
	for m := range known {
		d.moves[m.from] = append(d.moves[m.from], m.to)
	}
	return d
}

func (d *finder) has(f folder.File) bool {
	if !anonymous(f) {
		return len(d.dirs[f.Content()]) > 0
	}
	for there := range d.at(f.Path) {
		if there.Same(f) {
			return true
		}
	}
	return false
}

// at yields the files that are where an evicted path may have gone with its directory.
func (d *finder) at(evicted string) iter.Seq[folder.File] {
	return func(yield func(folder.File) bool) {
		for cut := 0; ; {
			for _, to := range d.moves[evicted[:cut]] {
				if there, found := folder.Find(d.files, to+evicted[cut:]); found && !yield(there) {
					return
				}
			}
			slash := strings.IndexByte(evicted[cut:], '/')
			if slash < 0 {
				return
			}
			cut += slash + 1
		}
	}
}

// without returns those of the files that a test does not choose.
func without(files []folder.File, chosen func(folder.File) bool) []folder.File {
	return slices.DeleteFunc(slices.Clone(files), chosen)
}

// except returns those of the files that are not among the sorted others.
func except(files, others []folder.File) []folder.File {
	return without(files, func(f folder.File) bool { return folder.Contains(others, f) })
}

// withoutContentOf returns those of the files whose content none of the others has.
func withoutContentOf(files, others []folder.File) []folder.File {
	there := contentOf(others)
	return without(files, func(f folder.File) bool { return there[f.Content()] })
}

func bytesOf(files []folder.File) (sum uint64) {
	for _, f := range files {
		sum += f.Size
	}
	return sum
}
