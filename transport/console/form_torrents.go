package console

import (
	"slices"

	"signalbox/appliance/archive"
	"signalbox/transport/api/shape"
)

// dropTorrentFields leaves out the fields for torrents while no daemon has a torrent client. One that is set stays, or saving
// the form would clear it unseen.
func (v *visit) dropTorrentFields(f *form) error {
	isSpare := func(f field) bool { return f.Torrents && f.Value == "" && v.value(f.Name) == "" }
	if !slices.ContainsFunc(f.Fields, isSpare) {
		return nil
	}
	var daemons []shape.Daemon
	if err := v.get("/daemons", &daemons); err != nil {
		return err
	}
	if !slices.ContainsFunc(daemons, hasTorrentClient) {
		f.Fields = slices.DeleteFunc(f.Fields, isSpare)
	}
	return nil
}

// hasTorrentClient also holds while the daemon is offline.
func hasTorrentClient(d shape.Daemon) bool {
	return slices.Contains(d.Capabilities, archive.CapAddVerified) || slices.Contains(d.Capabilities, archive.CapPartfileCopy)
}
