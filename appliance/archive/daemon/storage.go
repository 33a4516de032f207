package daemon

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/pathrule"
)

// Root is a configured directory.
type Root struct {
	ID   string
	Kind pb.RootKind
	Path string // as configured; it is only reported
	// Open returns the handle of the directory, verified: the same one as long as the directory is the same. The daemon
	// does not close it. An error means that the root is not available now.
	Open func() (*beneath.Root, error)
}

// findRoot returns nil if there is no such root.
func findRoot(roots []Root, id string, kind pb.RootKind) *Root {
	if i := slices.IndexFunc(roots, func(r Root) bool { return r.ID == id && r.Kind == kind }); i >= 0 {
		return &roots[i]
	}
	return nil
}

// storage measures every root. A root that cannot be used carries its error.
func (d *Daemon) storage(ctx context.Context) []*pb.StorageEntry {
	out := make([]*pb.StorageEntry, len(d.o.Roots))
	open := make([]*beneath.Root, len(d.o.Roots))
	var about backend.Description
	var away error
	if d.o.Client != nil {
		about, away = d.o.Client(ctx)
	}
	for i, r := range d.o.Roots {
		e := &pb.StorageEntry{RootId: r.ID, RootKind: r.Kind}
		out[i] = e
		if r.Kind == pb.RootKind_ROOT_KIND_CONTENT && d.o.CannotStart != nil {
			e.CannotStart = d.o.CannotStart()
		}
		if spelled := pathrule.Spell(r.Path); r.Kind == pb.RootKind_ROOT_KIND_CONTENT && len(spelled) <= pathrule.MaxPath {
			e.Path = spelled
		}
		var err error
		if open[i], err = r.Open(); err != nil {
			e.Error = backend.Detail(err)
			continue
		}
		if e.TotalBytes, e.FreeBytes, err = open[i].Space(); err == nil {
			var m *beneath.Measured
			if m, err = open[i].Probe(ctx); err == nil {
				e.Profile, e.Writable = m.Profile, true
				if r.Kind == pb.RootKind_ROOT_KIND_CONTENT && d.o.Publishing != nil {
					e.Publishing = d.publishingOn(m)
				}
			} else if r.Kind == pb.RootKind_ROOT_KIND_CONTENT && beneath.CodeOf(err) == beneath.PermissionDenied {
				err = nil // read-only: its content can still be copied
			}
		}
		if err == nil && r.Kind == pb.RootKind_ROOT_KIND_CONTENT {
			e.Backend, err = about.Traits(), away
		}
		if err != nil {
			e.Error = backend.Detail(err)
		}
	}
	for i, r := range open {
		for j, other := range open {
			if i != j && r != nil && other != nil && r.SameFilesystem(other) {
				out[i].SameFilesystemAs = append(out[i].SameFilesystemAs, out[j].RootId)
			}
		}
	}
	return out
}

// publishingOn is what the daemon can give to the files of a root that was measured so.
func (d *Daemon) publishingOn(m *beneath.Measured) *pb.Publishing {
	p := proto.CloneOf(d.o.Publishing)
	p.SetsOwner, p.KeepsModes, p.SupportsSymlink = m.SetsOwner, m.KeepsModes, m.Symlinks
	p.KeepsAcls, p.KeepsXattrs = m.KeepsACLs, m.KeepsXattrs
	if !m.FirstMtime.IsZero() {
		p.FirstMtime = timestamppb.New(m.FirstMtime)
	}
	if !m.LastMtime.IsZero() {
		p.LastMtime = timestamppb.New(m.LastMtime)
	}
	return p
}
