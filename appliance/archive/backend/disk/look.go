package disk

import (
	"context"
	"path"
	"slices"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/wire/valid"
)

// HasHole reports whether the hole map of a file shows less data than its size.
func HasHole(root *beneath.Root, name string) (bool, error) {
	f, err := root.Open(name)
	if err != nil {
		return false, err
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return false, err
	}
	var data int64
	err = f.Extents(func(_, n int64) error { data += n; return nil })
	return data < st.Size, err
}

// Beside counts the files below a torrent's top directory that are not its own, and names the first ones. A directory that
// cannot be read counts as one: it must not keep the torrent from being copied.
func Beside(ctx context.Context, root *beneath.Root, saveDir, top string, own map[string]bool) (names []string, count uint32) {
	note := func(p string) {
		count++
		names = append(names, archive.Clip(p, 1000))
		slices.Sort(names)
		names = names[:min(len(names), valid.MaxFilesBeside)]
	}
	for dirs := []string{top}; len(dirs) > 0 && ctx.Err() == nil; dirs = dirs[1:] {
		dir := dirs[0]
		err := root.ReadDir(path.Join(saveDir, dir), func(e beneath.Entry) error {
			if p := dir + "/" + e.Name; e.Type.IsDir() {
				dirs = append(dirs, p)
			} else if !own[p] {
				note(p)
			}
			return nil
		})
		if err != nil {
			note(dir + "/")
		}
	}
	return names, count
}
