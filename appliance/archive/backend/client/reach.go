package client

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"signalbox/appliance/archive/files/beneath"
)

// reach tells which paths of the client lead to some files of a torrent by their very names, and so would lead nowhere without
// them. A hard link does not: it is a name of its own. It belongs to one goroutine.
type reach struct {
	b     *Backend
	names map[inode][]string // of the files, on this machine
	above map[inode]bool     // all directories above them
	// looks is how many more paths may be looked at in search of links; below 0: any number.
	looks int
	tops  map[string]bool // what leadsFrom has said
	met   []inode         // by the searches so far
}

type inode struct{ dev, ino uint64 }

// statAt follows symbolic links. It gives nil for what cannot be seen.
func statAt(name string) (inode, fs.FileInfo) {
	info, err := os.Stat(name)
	if err != nil {
		return inode{}, nil
	}
	st := info.Sys().(*syscall.Stat_t)
	return inode{uint64(st.Dev), st.Ino}, info
}

// newReach is that of some regular files, by their names below the root.
func (b *Backend) newReach(below *beneath.Root, files map[string]beneath.Stat, looks int) *reach {
	r := &reach{b: b, names: map[inode][]string{}, above: map[inode]bool{}, looks: looks, tops: map[string]bool{}}
	root, err := filepath.EvalSymlinks(below.Dir())
	if err != nil {
		root = below.Dir()
	}
	seen := map[string]bool{}
	for name, st := range files {
		id, name := inode{st.Dev, st.KernelIno()}, path.Join(root, name)
		r.names[id] = append(r.names[id], name)
		for dir := path.Dir(name); !seen[dir]; dir = path.Dir(dir) {
			seen[dir] = true
			if id, info := statAt(dir); info != nil {
				r.above[id] = true
			}
		}
	}
	return r
}

// isFileOf reports whether a file of another torrent is one of the files, under either name that the client may give it.
func (r *reach) isFileOf(a *About, t *Torrent, f File) bool {
	name := path.Join(t.Dir, f.Path)
	return r.isFile(name) || r.isFile(name+a.Suffix)
}

// isFile reports whether the path ends at one of the files.
func (r *reach) isFile(clientPath string) bool {
	return slices.ContainsFunc(r.b.ends(clientPath), func(end string) bool {
		id, info := statAt(end)
		if len(r.names[id]) == 0 {
			return false
		}
		// Directories are compared by inode and names without case: one name may be spelled in several ways.
		dir, _ := statAt(path.Dir(end))
		return info.Sys().(*syscall.Stat_t).Nlink == 1 || slices.ContainsFunc(r.names[id], func(name string) bool {
			own, _ := statAt(path.Dir(name))
			return own == dir && strings.EqualFold(path.Base(name), path.Base(end))
		})
	})
}

// leadsFrom reports whether one of the files may be reached from the top of a torrent. It asks the disk alone, which is far
// cheaper than the client's list of files.
func (r *reach) leadsFrom(top string) bool {
	leads, known := r.tops[top]
	if !known {
		leads = r.search(top, map[inode]bool{})
		r.tops[top] = leads
	}
	return leads
}

func (r *reach) leadsTo(id inode) bool { return r.above[id] || len(r.names[id]) > 0 }

func (r *reach) search(clientPath string, seen map[inode]bool) bool {
	if r.looks == 0 {
		return false
	}
	r.looks--
	for _, end := range r.b.ends(clientPath) {
		id, info := statAt(end)
		if r.met = append(r.met, id); r.leadsTo(id) {
			return true
		}
		if info == nil || !info.IsDir() || seen[id] {
			continue
		}
		seen[id] = true
		entries, err := os.ReadDir(end)
		if err != nil || slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
			return e.Type()&(fs.ModeDir|fs.ModeSymlink) != 0 && r.search(path.Join(clientPath, e.Name()), seen)
		}) {
			return true
		}
	}
	return false
}

// ends are the paths on this machine that a path of the client may end at. There can be two, for the text of a link that was made
// in a container is a path of that container, and may mean another one here, or none.
func (b *Backend) ends(clientPath string) (ends []string) {
	spellings := []string{clientPath}
	if len(b.o.Paths) > 0 {
		spellings = append(spellings, b.followed(clientPath))
	}
	for _, p := range spellings {
		if local := b.local(p); local != "" {
			if end, err := filepath.EvalSymlinks(local); err == nil && !slices.Contains(ends, end) {
				ends = append(ends, end)
			}
		}
	}
	return ends
}

// followed is a path of the client after the links in it, read as the client reads them; "" if they have no end.
func (b *Backend) followed(clientPath string) string {
	const maxLinks = 40 // as Linux
	at, rest := "/", strings.Split(clientPath, "/")
	for links := 0; len(rest) > 0; {
		next := path.Join(at, rest[0])
		rest = rest[1:]
		text, err := os.Readlink(b.local(next))
		// What leads to a volume is a directory for the client, whatever it is here.
		if err != nil || slices.ContainsFunc(b.o.Paths, func(m Mapping) bool { return within(m.Client, next) }) {
			at = next
			continue
		}
		if links++; links > maxLinks {
			return ""
		}
		if path.IsAbs(text) {
			at = "/"
		}
		rest = append(strings.Split(text, "/"), rest...)
	}
	return at
}
