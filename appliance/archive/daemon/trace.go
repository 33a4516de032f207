package daemon

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/beneath"
)

// trace looks on disk for resources that the backend no longer lists as they were (archive 11.5).
func (d *Daemon) trace(ctx context.Context, footprints []*pb.Footprint) []*pb.Trace {
	var traces []*pb.Trace
	found := map[uint64]bool{} // by mark, of the resources that are not in their place
	for _, f := range footprints {
		t := &pb.Trace{}
		t.Unknown = d.walkContent(ctx, f.GetRootId(), f.GetPath(), true, func(st beneath.Stat) bool {
			t.Bytes += uint64(st.Size)
			return t.Bytes < f.GetBytes()
		}) != nil
		if traces = append(traces, t); t.Bytes == 0 {
			for _, mark := range f.GetMarks() {
				found[mark] = false
			}
		}
	}
	if len(found) == 0 {
		return traces
	}
	searched := true
	for _, r := range d.o.Roots {
		if r.Kind == pb.RootKind_ROOT_KIND_CONTENT && d.walkContent(ctx, r.ID, "", false, func(st beneath.Stat) bool {
			mark := backend.Mark(st)
			if _, wanted := found[mark]; wanted {
				found[mark] = true
			}
			return true
		}) != nil {
			searched = false
		}
	}
	for i, t := range traces {
		if marks := footprints[i].GetMarks(); t.Bytes == 0 && len(marks) > 0 {
			missing := slices.DeleteFunc(slices.Clone(marks), func(mark uint64) bool { return found[mark] })
			t.Moved = 2*len(missing) <= len(marks)
			t.Unknown = t.Unknown || !searched
		}
	}
	return traces
}

func (d *Daemon) openContentRoot(id string) (*beneath.Root, error) {
	if root := findRoot(d.o.Roots, id, pb.RootKind_ROOT_KIND_CONTENT); root != nil {
		return root.Open()
	}
	return nil, errors.New("no such content root")
}

// walkContent visits the regular files at or below a path of a content root for as long as visit returns true. Unless it is
// strict it skips what cannot be read, such as lost+found.
func (d *Daemon) walkContent(ctx context.Context, rootID, top string, strict bool, visit func(beneath.Stat) bool) error {
	root, err := d.openContentRoot(rootID)
	if err != nil {
		return err
	}
	for todo := []string{top}; len(todo) > 0 && ctx.Err() == nil; {
		name := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		st := beneath.Stat{Mode: fs.ModeDir}
		if err = nil; name != "" {
			st, err = root.Lstat(name)
		}
		if err == nil && st.Mode.IsRegular() && !visit(st) {
			break
		}
		if err == nil && st.Mode.IsDir() && name != beneath.ControlDir {
			err = root.ReadDir(name, func(e beneath.Entry) error {
				todo = append(todo, path.Join(name, e.Name))
				return nil
			})
		}
		if err != nil && !beneath.IsNotFound(err) && (strict || name == "") {
			return err
		}
	}
	// The disk may have been unmounted meanwhile.
	return errors.Join(ctx.Err(), root.Verify())
}
