package testjob

import (
	"bytes"
	"context"
	"errors"
	"path"
	"slices"

	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/beneath"
)

// The IDs of the scratch roots, and the name of the content.
const (
	sourceRoot  = "source"
	targetRoot  = "target"
	outboxRoot  = "outbox"
	receiveRoot = "receive"
	folder      = "test-job"
)

// scratch holds the job's roots. Each is a probe directory of a real root, where no scan takes it for content and where what a
// killed process left is cleaned up.
type scratch struct {
	roots map[string]*beneath.Root
	made  []madeDir
}

type madeDir struct {
	root *beneath.Root
	name string
}

func (s *scratch) make(j Job) error {
	// With a state directory, the content lies in the root and the work areas and the trash outside it, as in a real job.
	for id, in := range map[string][2]*beneath.Root{sourceRoot: {j.Content.Inside(), j.Content}, targetRoot: {j.Content.Inside(), j.Content},
		outboxRoot: {j.Outbox, j.Outbox}, receiveRoot: {j.Receive, j.Receive}} {
		var dirs [2]string
		for i, root := range in {
			name := beneath.ProbeDir()
			made, err := root.MkdirAll(name, 0o700)
			for _, dir := range made {
				s.made = append(s.made, madeDir{root, dir})
			}
			if err != nil {
				return err
			}
			dirs[i] = root.Path(name)
		}
		root, err := beneath.Open(dirs[0], beneath.Options{StateDir: dirs[1]})
		if err != nil {
			return err
		}
		s.roots[id] = root
	}
	for name, size := range map[string]int{folder + "/small": 10, folder + "/folder/large": 100_000} {
		if _, err := s.roots[sourceRoot].MkdirAll(path.Dir(name), 0o755); err != nil {
			return err
		}
		if err := disk.WriteNew(s.roots[sourceRoot], name, bytes.Repeat([]byte{'x'}, size), 0o644); err != nil {
			return err
		}
	}
	return nil
}

func (s *scratch) remove(ctx context.Context) (err error) {
	for _, root := range s.roots {
		err = errors.Join(err, root.Close())
	}
	for _, d := range slices.Backward(s.made) {
		if d.name == beneath.ControlDir {
			_ = d.root.Rmdir(d.name) // a daemon may use it by now
		} else {
			err = errors.Join(err, d.root.RemoveAll(ctx, d.name))
		}
	}
	return err
}
