package client

import (
	"context"
	"hash/maphash"

	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/torrent"
)

// Doubt holds what the client says is complete against the names and sizes on disk, and replaces the summaries by ones that say what
// is lacking and when a file was last written: a client goes on saying "100 %" of files that were deleted. It reads no content.
//
// A routine call looks only at the directories of a torrent whose files were walked within a day, so that idle disks may sleep.
// Those show every file that was removed, renamed or replaced, but not one that was cut short in its place.
func (b *Backend) Doubt(ctx context.Context, list []*archivepb.ResourceSummary, routine bool) error {
	if err := b.refreshSelections(ctx, list, routine); err != nil {
		return err
	}
	if err := b.nameMembers(ctx, list); err != nil {
		return err
	}
	for i, m := range list {
		t, known := b.memory.torrents.get(m.Resource.ResourceId)
		if !known || m.ContentRevision != "" || m.ContentRootId == "" || m.SelectedBytes == 0 || m.CompletedSelectedBytes < m.SelectedBytes {
			continue // its files are watched, or it claims nothing
		}
		own, err := b.ownFiles(ctx, &t, m, routine)
		if err := fatal(ctx, err); err != nil {
			return err
		}
		m = proto.CloneOf(m)
		if list[i] = m; err != nil {
			m.BackendState, m.Problem = archivepb.BackendState_BACKEND_STATE_ERROR, backend.Detail(err).GetMessage()
		} else if m.NewestMtime = own.newest.Message(); own.lacking > 0 {
			m.CompletedSelectedBytes, m.BackendState = m.SelectedBytes-min(own.lacking, m.SelectedBytes), t.state(false)
		}
	}
	return nil
}

// ownFiles is what the disk shows of the selected files of a torrent.
type ownFiles struct {
	lacking uint64 // bytes for which there is no file of the right size
	newest  backend.NewestMtime
}

func (b *Backend) ownFiles(ctx context.Context, t *Torrent, m *archivepb.ResourceSummary, routine bool) (ownFiles, error) {
	root, err := disk.FindRoot(b.o.Roots, m.ContentRootId)
	if err != nil {
		return ownFiles{}, err
	}
	var found onDisk
	top, own := t.ownTop()
	if own {
		found, err = b.outlineAt(ctx, t.Handle, place{root.Dir, m.RelativeDir, top}, routine)
		own = err == nil
	}
	s, known := b.memory.shape(*t)
	switch {
	case own && found.bytes == m.SelectedBytes && (!known || s.wanted == outline{} || s.wanted == found.outline):
		return ownFiles{newest: found.newest}, nil
	case own && known && s.disk != nil && *s.disk == found:
		return s.own, nil
	}
	v, err := b.describe(ctx, *t)
	if err == nil {
		err = v.look(ctx)
	}
	if err != nil {
		return ownFiles{}, err
	}
	s.own = v.own()
	// Files that are there under other names lack no more once the client is told those, and the disk does not show that.
	if own && known && (s.own.lacking == 0 || found.bytes < m.SelectedBytes) {
		s.disk = &found
		b.memory.keepShape(*t, s)
	}
	return s.own, nil
}

func (v *view) own() (o ownFiles) {
	for i, t := range v.Meta.Files {
		if f := v.Files[i]; t.Kind == torrent.Regular && f.Selected {
			if o.newest.Add(f.RegularStat()); f.RegularStat().Size != t.Bytes {
				o.lacking += uint64(t.Bytes)
			}
		}
	}
	return o
}

// outline stands for the names and sizes of some files, in any order. Names are below Torrent.Dir.
type outline struct{ bytes, digest uint64 }

var outlineSeed = maphash.MakeSeed()

// add leaves out empty files, which not every client makes.
func (o *outline) add(name string, bytes int64) {
	if bytes > 0 {
		o.bytes += uint64(bytes)
		o.digest += maphash.Comparable(outlineSeed, File{Path: name, Bytes: bytes})
	}
}
