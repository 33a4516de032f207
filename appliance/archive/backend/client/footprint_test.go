package client_test

import (
	"fmt"
	"slices"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// Without a footprint, the server cannot learn that the files of a removed torrent are gone.
func TestAnOldTorrentWithoutAFolderHasAFootprint(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newRig(t, mock("qbittorrent 5.3.0"), clienttest.Options{})
	entries := []torrenttest.Entry{{Path: "small", Data: []byte("x")}, {Path: "large", Data: []byte("xyz")}}
	for i := range 2001 {
		r.p.Mock.Fill(clienttest.Untracked(torrenttest.Options{Version: torrenttest.V1, Name: fmt.Sprint("album ", i)}, entries))
	}
	list := r.list().Resources
	oldest := slices.IndexFunc(list, func(m *archivepb.ResourceSummary) bool { return m.FileCount == 0 })
	if oldest < 0 {
		t.Fatal("the library is too small: the files of all torrents were fetched")
	}
	id := list[oldest].Resource.Identity
	torrenttest.Lay(t, r.dir+"/"+id.DisplayName, entries)
	for _, e := range entries {
		r.p.Do(t, "torrents/renameFile", map[string]any{"hash": id.InfohashV1, "oldPath": id.DisplayName + "/" + e.Path, "newPath": e.Path})
	}
	r.p.Await(t, id.InfohashV1, func(t client.Torrent) bool { return t.Top == t.Dir })
	if got := r.list().Resources[oldest].Footprint; got.GetPath() != "large" || got.GetBytes() != 3 {
		t.Errorf("the footprint is %v", got)
	}
}
