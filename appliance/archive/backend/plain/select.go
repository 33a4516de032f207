package plain

import (
	"context"
	"encoding/json"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/beneath"
)

// Select implements backend.Backend. It writes the backend's own sidecar, which takes precedence over one that a user wrote.
func (b *Backend) Select(ctx context.Context, id string, files archive.IndexSet) error {
	b.change.Lock()
	defer b.change.Unlock()
	s, err := b.current(ctx, id, true)
	if err != nil || s.Meta == nil || s.res.torrent.sidecar() == nil {
		return err
	}
	raw, ok := rawTorrent(s.res)
	if !ok || s.res.root < 0 {
		return backend.Fail("NOT_FOUND", "the torrent file or the content of %q is gone", shown(s.res.name))
	}
	var selected []uint32
	side, at := *s.res.torrent.sidecar(), b.location(s.res)
	for i := range s.Meta.Files {
		if side.selects(i) || files.Contains(uint32(i)) {
			selected = append(selected, uint32(i))
		}
	}
	side.RootID, side.RelativeDir, side.Selected = at.RootID, at.Dir, rangesOf(archive.Indices(selected...).Message(), s.Meta)
	data, err := json.Marshal(side)
	if err != nil {
		return err
	}
	name := torrentsDir + "/" + hashOf(id) + ".torrent"
	if err := replaceSidecar(s.Root, torrentsDir+"/"+disk.TempPrefix+hashOf(id), name+".json", data); err != nil {
		return err
	}
	if err := disk.PlaceFile(s.Root, name, raw, 0o600); err != nil {
		return err
	}
	_, err = b.find(ctx, id, true)
	return err
}

func replaceSidecar(root *beneath.Root, temp, name string, data []byte) error {
	if err := disk.MakeDir(root, torrentsDir); err != nil {
		return err
	}
	if err := root.Unlink(temp); err != nil && !beneath.IsNotFound(err) {
		return err
	}
	if err := disk.WriteNew(root, temp, data, 0o600); err != nil {
		return err
	}
	if err := root.Replace(temp, name); err != nil {
		return err
	}
	_, err := root.SyncDir(torrentsDir)
	return err
}
