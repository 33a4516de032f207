package client

import (
	"context"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/verify"
)

// Several torrents may seed the same files.

// maxLookalikes bounds the torrents at other places that are compared with one.
const maxLookalikes = 50

// sharedWith lists the other torrents that use a file of this one that counts. It looks at all that lie at the same place, and
// at those of the same name or size elsewhere, which is how one seeds the same files through links for another tracker.
func (b *Backend) sharedWith(ctx context.Context, v *view, counts func(file int) bool) (ids []string, err error) {
	all, err := b.recent(ctx)
	if err != nil {
		return nil, err
	}
	inodes := map[[2]uint64]bool{}
	for i := range v.files {
		if st := v.files[i].regular(); st.Nlink > 0 && counts(i) {
			inodes[[2]uint64{st.Dev, st.Ino}] = true
		}
	}
	dir, tops, lookalikes := path.Join(v.root.Dir(), v.at.Dir), v.tops(), 0
	for _, t := range all {
		if t.Handle == v.t.Handle {
			continue
		}
		top := b.local(t.Top)
		rest, below := disk.Below(top, dir)
		first, _, _ := strings.Cut(rest, "/")
		_, ours := slices.BinarySearch(tops, first)
		switch {
		case top == "":
			continue
		case below && ours || within(dir, top):
		case lookalikes < maxLookalikes && (t.Name == v.t.Name || t.Bytes == v.t.Bytes):
			lookalikes++
		default:
			continue
		}
		files, err := b.o.Driver.Files(ctx, t.Handle)
		if err != nil && !isNotFound(err) {
			return nil, err
		}
		if slices.ContainsFunc(files, func(f File) bool {
			name := path.Join(b.local(t.Dir), f.Path)
			return inodes[inodeAt(name)] || inodes[inodeAt(name+v.about.Suffix)]
		}) {
			ids = append(ids, t.id())
		}
	}
	slices.Sort(ids)
	return ids, nil
}

// inodeAt follows symbolic links, as the client does.
func inodeAt(name string) [2]uint64 {
	info, err := os.Stat(name)
	if err != nil {
		return [2]uint64{}
	}
	st := info.Sys().(*syscall.Stat_t)
	return [2]uint64{uint64(st.Dev), st.Ino}
}

// sparesOthers refuses an addition for which the client would rename or move a file of another torrent: one that this torrent
// has not selected, and so that nobody has proven.
func (b *Backend) sparesOthers(ctx context.Context, v *view, a Add) error {
	if !v.about.PutsAside && (!v.about.Renames || a.Reading == Blind) {
		return nil
	}
	exposed := make([]bool, len(v.files))
	for i := range v.files {
		f := &v.files[i]
		exposed[i] = !f.selected && f.alias == "" && f.regular().Size > 0
	}
	others := func() ([]string, error) {
		if !slices.Contains(exposed, true) {
			return nil, nil
		}
		return b.sharedWith(ctx, v, func(i int) bool { return exposed[i] })
	}
	ids, err := others()
	if len(ids) > 0 && !v.about.PutsAside { // a check leaves alone what it finds complete
		var r *verify.Result
		if r, err = verify.Run(ctx, verify.Content{Torrent: v.m, Selected: v.usable}, v, b.o.Verify); err != nil {
			return err
		}
		for i := range exposed {
			exposed[i] = exposed[i] && r.Files[i].State != verify.Complete
		}
		ids, err = others()
	}
	if err != nil || len(ids) == 0 {
		return err
	}
	return backend.Fail("PATH_CONFLICT", "%s would rename or put aside files that %q has not selected, and that its %s uses; choose another directory",
		v.about.Name, shown(v.m.Name), ids[0]).With("resource_id", ids[0])
}
