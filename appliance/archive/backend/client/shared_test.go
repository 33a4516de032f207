package client_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/torrent/torrenthttp/clienttest"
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

// crossSeed gives the mock a torrent of another name and size than show's, with one file.
func (r *rig) crossSeed(name string) (id string) {
	raw := clienttest.Untracked(torrenttest.Options{Version: torrenttest.V1, Name: name}, []torrenttest.Entry{{Path: "d/c", Data: []byte("x")}})
	m, err := torrent.Parse(raw)
	must(r.t, err)
	r.p.Mock.Fill(raw)
	return "torrent:" + m.V1Hex()
}

func TestTorrentsThatWouldLoseFilesAreNamed(t *testing.T) {
	eachMock(t, "", func(t *testing.T, start starter) {
		for _, volume := range []string{"", "/signalbox-mock-volume"} {
			local := t.TempDir()
			o, seen := clienttest.Options{Downloads: local}, local
			if volume != "" {
				o.Container, seen = client.Mapping{Client: volume, Local: local}, volume
			}
			r := newRig(t, start, o)
			if volume != "" {
				r = r.with(func(own *client.Options) { own.Paths = []client.Mapping{o.Container} })
			}
			s := r.lay("")
			r.add(s.at(""))
			link := func(how func(to, name string) error, to, name string) {
				must(t, os.MkdirAll(filepath.Dir(filepath.Join(local, name)), 0o755), how(to, filepath.Join(local, name)))
			}
			link(os.Symlink, seen+"/show", "top")
			link(os.Symlink, "../show/d", "folder/d")
			link(os.Symlink, seen+"/show/a", "file/d/c")
			link(os.Symlink, seen+"/file/d/c", "chain/d/c")
			want := []string{r.crossSeed("top"), r.crossSeed("folder"), r.crossSeed("file"), r.crossSeed("chain")}
			ids := map[string]string{"top": want[0], "folder": want[1], "file": want[2], "chain": want[3]}
			link(os.Link, local+"/show/d/c", "hard/d/c")
			link(os.Symlink, seen+"/hard/d/c", "to-hard/d/c")
			link(os.Symlink, seen+"/show/a", "beside/d/not its own")
			link(os.Symlink, seen+"/loop/d/c", "loop/d/c")
			link(os.Symlink, "..", "loop/d/up")
			for _, name := range []string{"hard", "to-hard", "beside", "loop", "gone"} {
				r.crossSeed(name)
			}
			if slices.Sort(want); !slices.Equal(r.tree(s).Header.SharedWith, want) {
				t.Errorf("volume %q: shared with %v, want %v", volume, r.tree(s).Header.SharedWith, want)
			}
			for name, want := range map[string][]string{"show/d/c": {ids["top"], ids["folder"]}, "show/a": {ids["file"], ids["chain"]}, "show/b ä&+%;#": nil} {
				got, err := r.Seeding(t.Context(), "main", []string{name}, s.id)
				if slices.Sort(want); err != nil || !slices.Equal(got, want) {
					t.Errorf("volume %q: %s is seeded by %v, %v, want %v", volume, name, got, err, want)
				}
			}
		}
	})
}

func TestAThoroughSearchHasNoBounds(t *testing.T) {
	t.Parallel()
	r := newRig(t, mock("qbittorrent 5.3.0"), clienttest.Options{})
	s := r.lay("")
	r.add(s.at(""))
	for i := range 2000 {
		must(t, os.MkdirAll(fmt.Sprintf("%s/large/%d", r.dir, i), 0o755))
	}
	must(t, os.Symlink("../show/d", r.dir+"/large/d"))
	id := r.crossSeed("large")
	tree, err := r.ContentTree(t.Context(), s.id, backend.TreeOptions{Thorough: true})
	must(t, err)
	if got := tree.Header.SharedWith; !slices.Equal(got, []string{id}) || len(r.tree(s).Header.SharedWith) > 0 {
		t.Errorf("shared with %v, and with %v by the bounded search", got, r.tree(s).Header.SharedWith)
	}
}

func TestEmptyFileIsNamed(t *testing.T) { eachMock(t, "transmission", emptyFileIsNamed) }

// emptyFileIsNamed selects an empty file that lies in a piece of unselected ones.
func emptyFileIsNamed(t *testing.T, start starter) {
	r := newRig(t, start, clienttest.Options{})
	entries := []torrenttest.Entry{{Path: "a", Data: torrenttest.Bytes(1, 32<<10)}, {Path: "b", Data: torrenttest.Bytes(2, 40_000)}, {Path: "c empty"},
		{Path: "d", Data: torrenttest.Bytes(3, 40_000)}}
	torrenttest.Lay(t, r.dir+"/show", []torrenttest.Entry{entries[0], entries[2]})
	a := show{raw: clienttest.Untracked(torrenttest.Options{Version: torrenttest.V1, Name: "show"}, entries)}.at("")
	a.Selected = archive.Indices(0, 2).Message()
	_, err := r.AddStopped(t.Context(), a)
	wantError(t, err, "RESOURCE_INCOMPLETE", "the empty file show/c empty")
	r.wantEmptyClient()
}
