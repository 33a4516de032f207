//go:build interop

package e2e

import (
	"cmp"
	"crypto/sha1"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/sweep"
	torrents "signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

func TestInteropRepairUsesTheClientsNames(t *testing.T) { repairUnderOtherNames(t, inRealClients) }

func TestInteropRepairFromARestoredCopy(t *testing.T) { repairFromARestoredCopy(t, inRealClients) }

func TestInteropRepairAfterTheClientsCheck(t *testing.T) {
	repairAfterTheClientsCheck(t, inRealClients)
}

// oddTorrent has two files, and perhaps BitComet's padding between them.
type oddTorrent struct {
	name             string
	first            []any // path
	unsorted, padded bool
	want             [2]string // at the target
}

func (o oddTorrent) make(data [2][]byte) (raw []byte, hash string) {
	type dict = map[string]any
	files, all := []any{dict{"length": len(data[0]), "path": o.first}}, slices.Clone(data[0])
	if pad := 2*16384 - len(all); o.padded {
		files, all = append(files, dict{"length": pad, "path": []any{"_____padding_file_0_"}}), append(all, make([]byte, pad)...)
	}
	files = append(files, dict{"length": len(data[1]), "path": []any{"b.mkv"}})
	var pieces []byte
	for piece := range slices.Chunk(append(all, data[1]...), 16384) {
		sum := sha1.Sum(piece)
		pieces = append(pieces, sum[:]...)
	}
	info := string(torrenttest.Encode(dict{"name": o.name, "piece length": 16384, "pieces": pieces, "files": files}))
	if o.unsorted {
		info = "d6:source1:x" + info[1:]
	}
	return []byte("d4:info" + info + "e"), fmt.Sprintf("%x", sha1.Sum([]byte(info)))
}

// seedOdd adds a torrent, puts its files where the client lists them, and has it check and seed them.
func seedOdd(t *testing.T, p *clienttest.Program, raw []byte, hash string, data [2][]byte) {
	must(t, p.Driver.Add(t.Context(), torrents.Add{Metainfo: raw, Dir: p.Downloads, Reading: torrents.Checked}))
	p.Await(t, hash, func(t torrents.Torrent) bool { return t.Activity == torrents.Stopped })
	for _, f := range p.Files(t, hash) {
		content, name := make([]byte, f.Bytes), filepath.Join(p.Downloads, f.Path)
		if i := slices.IndexFunc(data[:], func(b []byte) bool { return len(b) == len(content) }); i >= 0 {
			content = data[i]
		}
		must(t, os.MkdirAll(filepath.Dir(name), 0o755))
		must(t, os.WriteFile(name, content, 0o644))
	}
	must(t, p.Driver.Recheck(t.Context(), hash))
	p.Await(t, hash, func(t torrents.Torrent) bool { return t.Complete && t.Activity == torrents.Stopped })
	must(t, p.Driver.Start(t.Context(), hash))
	p.Await(t, hash, func(t torrents.Torrent) bool { return t.Activity == torrents.Running })
}

// TestInteropOddTorrentsAreCopied copies torrents whose files each client names in its own way. The short form has several
// oddities in one torrent.
func TestInteropOddTorrentsAreCopied(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("長", 90) + ".flac"
	cut := strings.Repeat("長", 75) + ".flac"
	cases := []oddTorrent{
		{name: "AC/DC", first: []any{"", "..", "Icon\r", long}, padded: true, want: [2]string{"AC_DC/Icon_/" + cut, "AC_DC/b.mkv"}},
		{name: "unsorted", first: []any{"a.mkv"}, unsorted: true, want: [2]string{"unsorted/a.mkv", "unsorted/b.mkv"}},
		{name: "Distro R1/beta6", first: []any{"", "Icon\r"}, padded: true, want: [2]string{"Distro R1_beta6/Icon_", "Distro R1_beta6/b.mkv"}},
	}
	if sweep.IsLong() {
		cases = append(cases,
			oddTorrent{name: "long", first: []any{long}, want: [2]string{"long/" + cut, "long/b.mkv"}},
			oddTorrent{name: "Q: up", first: []any{"..", "..", `a\b`}, want: [2]string{"Q_ up/a_b", "Q_ up/b.mkv"}},
			oddTorrent{name: "latin", first: []any{"\xe4.mp3"}, want: [2]string{"latin/ä.mp3", "latin/b.mkv"}},
			oddTorrent{name: "hidden", first: []any{".a\t"}, want: [2]string{"hidden/.a_", "hidden/b.mkv"}})
	}
	const q, tr = clienttest.QBittorrent, clienttest.Transmission
	pairs := [][3]string{{q, tr, clienttest.Installed}, {tr, q, clienttest.Installed}, {tr, tr, clienttest.Debian13}}
	if sweep.IsLong() {
		pairs = nil
		for _, suite := range clienttest.Suites() {
			pairs = append(pairs, [3]string{q, tr, suite}, [3]string{tr, q, suite}, [3]string{q, q, suite})
		}
	}
	for _, kinds := range pairs {
		t.Run(kinds[0]+" to "+kinds[1]+" "+kinds[2], func(t *testing.T) {
			t.Parallel()
			r := newClientRig(t)
			start := func(name, kind string) *holder {
				return r.holder(name, func(m *machine) *clienttest.Program {
					return clienttest.Real(t, kind, clienttest.Options{Suite: kinds[2], Downloads: m.Path("content", "")})
				})
			}
			from, to := start("from", kinds[0]), start("to", kinds[1])
			r.startAll()
			r.between(from, to)
			sortsKeys := func(h *holder) bool {
				about, err := h.program.Driver.About(t.Context())
				must(t, err)
				return about.SortsKeys
			}
			for i, c := range cases {
				if kinds[0] == tr && slices.Contains(c.first, any(long)) || c.unsorted && sortsKeys(from) {
					continue // the source cannot seed this torrent
				}
				if c.name == "latin" && strings.Contains(from.program.Version+to.program.Version, "4.1.0-beta") {
					continue // it lists another name than the one that it uses
				}
				data := [2][]byte{noise(uint64(i), 20_000+i), noise(uint64(100+i), 20_777)}
				raw, hash := c.make(data)
				seedOdd(t, from.program, raw, hash, data)
				seeded, _ := from.program.Torrent(t, hash)
				job := r.startJob(r.copying(seeded.Name, nil)).ID
				if c.unsorted && sortsKeys(to) {
					r.fails(r.await(job, "failed"), "unsupported_format", "another infohash")
					r.rest()
					continue
				}
				r.await(job, "completed")
				r.rest()
				if about, _ := to.program.Driver.About(t.Context()); about.NestsNames {
					m, err := torrent.Parse(raw)
					must(t, err)
					c.want = [2]string{cmp.Or(m.Files[0].Nested, c.want[0]), cmp.Or(m.Files[len(m.Files)-1].Nested, c.want[1])}
				}
				there := listing(t, to.Path("content", ""))
				for k, name := range c.want {
					if there[name] != string(data[k]) {
						t.Errorf("%q is missing or differs", name)
					}
				}
				to.program.Await(t, hash, func(t torrents.Torrent) bool { return t.Complete && t.Activity == torrents.Running && t.LeftBytes == 0 })
				if got := to.program.Files(t, hash)[0].Path; got != c.want[0] {
					t.Errorf("the target's client seeds %q, want %q", got, c.want[0])
				}
				arrived, _ := to.program.Torrent(t, hash)
				if s, _ := r.state(to, arrived.Name); s.BackendState != "seeding" {
					t.Errorf("%q is listed as %+v", c.name, s)
				}
				if sweep.IsLong() {
					had := listing(t, from.Path("content", ""))
					r.restores(r.awaitWait(r.startJob(r.preview(r.evict(job, seeded.Name, nil))).ID, "retention").ID, had)
					from.program.Await(t, hash, func(t torrents.Torrent) bool { return t.Complete && t.Activity == torrents.Running })
					r.rest()
				}
			}
		})
	}
}
