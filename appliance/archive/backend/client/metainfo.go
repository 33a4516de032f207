package client

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"strings"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/torrent"
)

// Metainfo implements backend.Backend.
func (b *Backend) Metainfo(ctx context.Context, id string) ([]byte, error) {
	t, err := b.find(ctx, id)
	if err != nil {
		return nil, err
	}
	raw, _, err := b.metainfo(ctx, t)
	if errors.As(err, new(noMetainfo)) {
		err = backend.Fail("NOT_FOUND", "%s", backend.Detail(err).GetMessage())
	}
	return raw, err
}

// noMetainfo is the error of a torrent whose file cannot be had. It is not NOT_FOUND, which callers take for a resource that is gone.
type noMetainfo struct{ error }

func (n noMetainfo) Unwrap() error { return n.error }

// metainfo gets the torrent file: the client's, which has the trackers as they are now, or else the one that was kept at adding.
func (b *Backend) metainfo(ctx context.Context, t Torrent) ([]byte, *torrent.Metainfo, error) {
	raw, m, err := b.clientsMetainfo(ctx, t)
	if err == nil {
		return raw, m, nil
	}
	for _, r := range b.o.Roots {
		for _, ending := range []string{keptNote, addingNote} {
			raw, _ := r.Dir.ReadFile(noteName(t.id(), ending), torrent.MaxMetainfoBytes)
			if m, _ := torrent.Parse(raw); m != nil && t.is(m) {
				return raw, m, nil
			}
		}
	}
	return nil, nil, err
}

func (b *Backend) clientsMetainfo(ctx context.Context, t Torrent) ([]byte, *torrent.Metainfo, error) {
	if t.Bytes == 0 && !t.Complete {
		return nil, nil, noMetainfo{backend.Fail("RESOURCE_INCOMPLETE", "the client has not fetched the torrent file of %q yet", shown(t.Name))}
	}
	raw, err := b.o.Driver.Export(ctx, t.Handle)
	if errors.Is(err, errors.ErrUnsupported) {
		raw, err = b.readTorrentFile(t)
	}
	if err != nil {
		return nil, nil, err
	}
	m, err := torrent.Parse(raw)
	if err == nil && !t.is(m) {
		err = noMetainfo{backend.Fail("UNSUPPORTED_FORMAT", "the client's torrent file of %q has another infohash", shown(t.Name))}
	}
	return raw, m, err
}

const nameTorrentsDir = "say where the client's folder of torrent files is on this machine " +
	"(--torrents-dir of daemon join, or backend.torrents_dir in the configuration)"

// readTorrentFile reads in the client's own folder.
func (b *Backend) readTorrentFile(t Torrent) ([]byte, error) {
	fail := func(why string) error {
		return noMetainfo{backend.Fail("UNSUPPORTED", "the torrent file of %q is unavailable: %s", shown(t.Name), why)}
	}
	dir := b.o.TorrentsDir
	if dir == "" {
		dir = b.local(path.Dir(t.File))
	}
	if dir == "" || !strings.HasSuffix(t.File, ".torrent") {
		return nil, fail("this client does not export it; " + nameTorrentsDir)
	}
	root, err := beneath.Open(dir, beneath.Options{})
	if err != nil {
		return nil, fail(folderProblem(dir, err))
	}
	defer root.Close()
	raw, err := root.ReadFile(path.Base(t.File), torrent.MaxMetainfoBytes)
	if err != nil {
		return nil, fail(folderProblem(dir, err))
	}
	return raw, nil
}

func folderProblem(dir string, err error) string {
	if errors.Is(err, fs.ErrPermission) {
		return "this user may not read the client's torrent files in " + shown(dir)
	}
	return "it is not in " + shown(dir) + "; " + nameTorrentsDir
}
