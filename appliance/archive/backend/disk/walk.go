package disk

import (
	"cmp"
	"context"
	"path"

	"signalbox/appliance/archive/files/beneath"
)

// Walk calls each for everything but directories at and below a name. It skips what vanishes meanwhile.
func Walk(ctx context.Context, r *beneath.Root, name string, each func(name string, st beneath.Stat)) error {
	st, err := r.Lstat(name)
	switch {
	case err == nil && st.Mode.IsDir():
		err = r.ReadDir(name, func(e beneath.Entry) error { return cmp.Or(ctx.Err(), Walk(ctx, r, path.Join(name, e.Name), each)) })
	case err == nil:
		each(name, st)
	}
	return beneath.IgnoreNotFound(err)
}
