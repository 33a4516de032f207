package scrub

import (
	"context"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"syscall"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/wire/valid"
)

// maxSearched bounds the names that one search for hard links looks at.
const maxSearched = 1_000_000

// writable reports whether a repair could overwrite the file and set its mtime, which only the owner and root may.
func writable(root *beneath.Root, f *file) bool {
	file, err := root.OpenWrite(f.Disk)
	if err != nil {
		return false
	}
	defer func() { _ = file.Close() }() // nothing was written
	st, err := file.Stat()
	return err == nil && (os.Geteuid() == 0 || os.Geteuid() == int(st.UID))
}

// findLinks adds the names of corrupt files that are renamed or have hard links to their findings, a file's own name first.
// A library usually lies beside the client's folder, so the search widens from the copy's directory to the top of its file system,
// and ends when every name is found. It opens no file.
func (p *pass) findLinks(ctx context.Context) {
	base, err := filepath.EvalSymlinks(p.root.Dir())
	if err != nil || p.rotten() == 0 {
		return
	}
	s := linkSearch{root: p.root, sizes: map[int64]bool{}, names: map[beneath.FileID][]string{}, budget: maxSearched}
	corrupt := map[*file]beneath.FileID{}
	for i := range p.files {
		f := &p.files[i]
		if !p.isRotten(f.Path) {
			continue
		}
		if f.Disk != path.Join(p.Dir, f.Path) {
			corrupt[f] = beneath.FileID{} // renamed in its client
		}
		if st, err := p.root.Lstat(f.Disk); err == nil && st.Nlink > 1 {
			id := p.root.FileID(f.Disk, st)
			if corrupt[f], s.device, s.sizes[st.Size] = id, st.Dev, true; s.names[id] == nil {
				s.names[id], s.missing = []string{}, s.missing+int(st.Nlink)
			}
		}
	}
	for dir, done := filepath.Join(base, pathrule.Raw(p.Dir)), ""; dir != done && s.search(ctx, dir, done); {
		dir, done = filepath.Dir(dir), dir
	}
	for f, inode := range corrupt {
		x, own := p.Findings[f.Path], pathrule.Spell(base)+"/"+f.Disk
		if len(own) > valid.MaxDetailValue {
			continue
		}
		others := slices.DeleteFunc(slices.Clone(s.names[inode]), func(name string) bool { return name == own || len(name) > valid.MaxDetailValue })
		x.Links = append([]string{own}, others[:min(len(others), valid.MaxLinks-1)]...)
		p.Findings[f.Path] = x
	}
}

type linkSearch struct {
	device          uint64
	root            *beneath.Root
	sizes           map[int64]bool // of the corrupt files
	names           map[beneath.FileID][]string
	missing, budget int
}

// search walks a directory without the one that is done, and reports whether its parent is worth searching.
func (s *linkSearch) search(ctx context.Context, dir, done string) (goOn bool) {
	_ = filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
		if s.budget--; s.missing <= 0 || s.budget < 0 || ctx.Err() != nil {
			goOn = false
			return fs.SkipAll
		}
		if err != nil {
			return nil // what cannot be read is counted in the preview, and not named
		}
		info, err := e.Info()
		if err != nil {
			return nil
		}
		st := info.Sys().(*syscall.Stat_t)
		here := uint64(st.Dev) == s.device
		goOn = goOn || here
		if e.IsDir() && (!here || name == done) {
			return fs.SkipDir
		}
		if !here || !e.Type().IsRegular() || !s.sizes[st.Size] {
			return nil
		}
		if id := s.root.FileIDAt(name, beneath.FileID{s.device, st.Ino}); s.names[id] != nil {
			s.names[id], s.missing = append(s.names[id], pathrule.Spell(name)), s.missing-1
		}
		return nil
	})
	return goOn
}

// repairedToo has the other copies scrubbed anew that use a file which a job has repaired, by the same path or a hard link. Their
// findings end at once where the digest shows the file to be right.
func (s *Scrubber) repairedToo(ctx context.Context, mended *record, root *beneath.Root, isRepaired func(path string) bool) error {
	repaired := map[beneath.FileID]file{}
	for _, f := range mended.files {
		if !isRepaired(f.Path) {
			continue
		}
		if st, err := root.Lstat(f.Disk); err == nil {
			repaired[root.FileID(f.Disk, st)] = f
		}
	}
	if len(repaired) == 0 {
		return nil
	}
	suspects, err := view(ctx, s, selectSuspects, mended.id)
	for i := 0; i < len(suspects) && err == nil; i++ {
		err = s.amend(ctx, suspects[i], func(c *record) (shares bool, _ error) {
			root, err := s.o.Roots.Root(c.Root)
			if err != nil {
				return false, nil // its findings stay
			}
			for i, f := range c.files {
				st, err := root.Lstat(f.Disk)
				good, same := repaired[root.FileID(f.Disk, st)]
				if err != nil || !same {
					continue
				}
				if shares = true; f.SHA256 != "" && f.SHA256 == good.SHA256 {
					c.files[i].Mtime = good.Mtime
					delete(c.Findings, f.Path)
				}
			}
			c.Place, c.wanted = nil, atOnce
			return shares, nil
		})
	}
	return err
}
