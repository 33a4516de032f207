package client_test

import (
	"testing"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/torrenthttp/clienttest"
)

func TestFilesOfOthersKeepTheirNames(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"qbittorrent 5.3.0", "transmission 3.00", "transmission 4.1.4"} {
		t.Run(name, func(t *testing.T) { filesOfOthersKeepTheirNames(t, mock(name)) })
	}
}

// filesOfOthersKeepTheirNames adds torrents that want the first file alone, over the files of one that seeds.
func filesOfOthersKeepTheirNames(t *testing.T, start starter) {
	r := newRig(t, start, clienttest.Options{Incomplete: t.TempDir()}) // which also turns on qBittorrent's suffix
	about, err := r.p.Driver.About(t.Context())
	must(t, err)
	r.p.Seed(t, r.lay("").raw, clienttest.Torrent{})
	defer untouched(t, r.dir)()
	add := func(entries []torrenttest.Entry) error {
		a := show{raw: clienttest.Untracked(torrenttest.Options{Version: torrenttest.V1, Name: "show"}, entries)}.at("")
		a.Selected = archive.Indices(0).Message()
		_, err := r.AddStopped(t.Context(), a)
		return err
	}
	must(t, add(files()[:2]))

	// The second file ends in a piece with one that is not there, so a check finds it incomplete.
	err = add(append(files()[:2], torrenttest.Entry{Path: "other", Data: torrenttest.Bytes(9, 30_000)}))
	if about.Renames {
		wantError(t, err, "PATH_CONFLICT", "would rename")
	} else {
		must(t, err)
	}
}
