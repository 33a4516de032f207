//go:build interop

package e2e

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	torrents "signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/api/shape"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// TestInteropTorrentOverEveryRoute moves a torrent between the real qBittorrent and the real Transmission, each in a network
// namespace with the real binary as its daemon. Packets are lost, and source, target and server are killed while the files travel.
func TestInteropTorrentOverEveryRoute(t *testing.T) {
	needNetworks(t)
	t.Parallel()
	binary, show := buildBinary(t), newOddTorrent(t)
	const qb, tr = clienttest.QBittorrent, clienttest.Transmission
	for _, c := range []torrentRoute{
		{kind: "shared_directory", way: "shared_directory", from: qb, to: tr},
		{kind: "direct", way: "target_dials", from: tr, to: qb, sourceOpen: true},
		{kind: "direct", way: "source_dials", from: qb, to: tr, targetOpen: true},
		{kind: "relayed", way: "relayed", from: tr, to: qb},
		{kind: "rsync_ssh", way: "rsync_ssh", from: qb, to: tr},
	} {
		t.Run(c.way, func(t *testing.T) {
			t.Parallel()
			w := newTorrentWorld(t, binary)
			c.connect(w)
			data := show.seed(w)
			sourceRead, targetRead := w.source.read(), w.target.read()
			w.moveThroughKills(show, data)
			c.checkEconomy(w, data, w.source.read()-sourceRead, w.target.read()-targetRead)
			show.checkAgreement(w, data)
		})
	}
}

// torrentRoute is one kind of route, and a network that allows no more than it needs.
type torrentRoute struct {
	kind, way              string
	from, to               string // the clients
	sourceOpen, targetOpen bool   // the machine can be dialled
}

// connect sets both machines up and makes the route, as a person would.
func (c torrentRoute) connect(w *torrentWorld) {
	if !c.sourceOpen {
		w.nasAt.firewall(22)
	}
	if !c.targetOpen {
		w.vaultAt.firewall(0)
	}
	w.source = w.seeder("nas", w.nasAt, c.from)
	create := []string{"routes", "create", "way", "--from", "nas", "--to", "vault", "--kind", c.kind, "--bandwidth", "3MiB", "--wait", "2m"}
	switch c.kind {
	case "shared_directory":
		w.target = w.seeder("vault", w.vaultAt, c.to, "--shared", "nas-outbox="+w.mount())
	case "rsync_ssh":
		w.target = w.seeder("vault", w.vaultAt, c.to, "--ssh-key", "nas")
		create = append(create, w.sshd()...)
	default:
		w.target = w.seeder("vault", w.vaultAt, c.to)
	}
	w.nas, w.vault = w.source.daemonProcess, w.target.daemonProcess
	w.await(patience, "both daemons are online", func() (bool, any) {
		var list []struct{ State string }
		w.ask("GET", "/daemons", nil, &list)
		return len(list) == 2 && list[0].State == "online" && list[1].State == "online", list
	})
	var made struct{ Route shape.Route }
	w.must(w.run(&made, create...))
	if text(made.Route.Way) != c.way {
		w.t.Fatalf("the route goes by %s: %+v", text(made.Route.Way), made.Route.Ways)
	}
}

// oddTorrent has holes, names that shells and options would read, and a file that its owner has not selected.
type oddTorrent struct {
	name, hash string
	metainfo   []byte
	entries    []torrenttest.Entry
	unwanted   int // index
}

const (
	unwantedFile = "extras/not wanted.bin"
	oddHoles     = 12 << 20
)

func newOddTorrent(t *testing.T) *oddTorrent {
	const mib = 1 << 20
	o := &oddTorrent{name: "Show (2024) [x] 'é'"}
	o.entries = []torrenttest.Entry{
		{Path: "disk.img", Data: slices.Concat(make([]byte, 4*mib), torrenttest.Bytes(1, mib), make([]byte, 4*mib), torrenttest.Bytes(2, mib), make([]byte, 4*mib))},
		{Path: unwantedFile, Data: torrenttest.Bytes(3, 4*mib)},
		{Path: "Staffel 2/0 bytes"},
		{Path: "ü last.nfo", Data: torrenttest.Bytes(4, 12345)},
	}
	for i, name := range []string{"--delete", " leading blank", `$(id) ` + "`id`" + `; "a" 'b' & *?.mkv`, "100% {a,b} #1 +x=y", "Staffel 2/日本語 🎬.mkv", "Staffel 2/e\u0301.mkv", "a:b|c"} {
		o.entries = append(o.entries, torrenttest.Entry{Path: name, Data: torrenttest.Bytes(byte(10+i), 2*mib)})
	}
	o.metainfo = clienttest.Untracked(torrenttest.Options{Version: torrenttest.V1, Name: o.name, PieceBytes: 256 << 10}, o.entries)
	m, err := torrent.Parse(o.metainfo)
	if err != nil {
		t.Fatal(err)
	}
	o.hash = m.V1Hex()
	o.unwanted = slices.IndexFunc(m.Files, func(f torrent.File) bool { return filepath.Base(f.Path) == filepath.Base(unwantedFile) })
	return o
}

var oddSettings = torrents.Settings{Category: "shows", Labels: []string{"keep", "zu zweit"}}

// nameAt is the name of a file on a machine. What Transmission has downloaded itself lacks what Windows forbids.
func (w *torrentWorld) nameAt(s *seeder, name string) string {
	if s != w.source || s.client.Kind != clienttest.Transmission {
		return name
	}
	return strings.NewReplacer("/ ", "/", `"`, "_", "*", "_", "?", "_", ":", "_", "|", "_").Replace(name)
}

// seed has the source's client seed the torrent, and returns the bytes that must travel.
func (o *oddTorrent) seed(w *torrentWorld) (data int64) {
	for _, e := range o.entries {
		if e.Path != unwantedFile {
			name := w.source.path("content", w.nameAt(w.source, o.name+"/"+e.Path))
			w.must(os.MkdirAll(filepath.Dir(name), 0o755))
			w.must(os.WriteFile(name, e.Data, 0o644))
			data += int64(len(e.Data))
		}
	}
	w.source.client.Seed(w.t, o.metainfo, clienttest.Torrent{Unwanted: []int{o.unwanted}, Settings: oddSettings})
	// Only now: see fillsHoles.
	w.must(punchHoles(w.source.path("content", o.name+"/"+o.entries[0].Path), o.entries[0].Data))
	return data - oddHoles
}

// moveThroughKills runs the job, and kills one process after each fifth of the bytes.
func (w *torrentWorld) moveThroughKills(o *oddTorrent, data int64) {
	var started struct{ Job struct{ ID string } }
	w.must(w.run(nil, "inventory", "resources", "nas", "--rescan"))
	w.must(w.run(&started, "jobs", "transfer", "nas", o.name, "vault", "--keep-free", "1KiB", "--yes"))
	job := &archiveCase{job: started.Job.ID}
	defer func() {
		if w.t.Failed() {
			why, _ := w.control.cli("jobs", "explain", job.job)
			w.t.Logf("%s", why)
		}
	}()
	for i, crash := range []func(){w.source.crash, w.target.crash, func() { w.control.kill(0); w.control.start() }} {
		w.await(patience, fmt.Sprintf("%d fifths have come", i+1), func() (bool, any) {
			if w.look(job) {
				w.t.Fatalf("the job is %s before kill %d", job.state, i+1)
			}
			_, come := measure(w.target.path("receive", ""))
			return come > int64(i+1)*data/5, job.state
		})
		crash()
	}
	w.await(patience, "the job ends", func() (bool, any) { return w.look(job), job.state })
	if job.state != "completed" {
		w.t.Fatalf("the job is %s", job.state)
	}
}

// checkEconomy holds what was sent and read to what the job needs. The allowances cover control's frames, the clients' answers,
// the databases and what was under way at a kill. One more pass over the data exceeds each of them, and so do holes on the wire.
func (c torrentRoute) checkEconomy(w *torrentWorld, data, sourceRead, targetRead int64) {
	direct, up, down := w.nasAt.sentTo(w.vaultAt), w.nasAt.sentTo(w.controlHost), w.controlHost.sentTo(w.vaultAt)
	var need struct{ direct, relayed, source, target int64 }
	// A digest takes holes as zeros. The source makes one; the target reads what comes, and proves what its disk gives back.
	whole := data + oddHoles
	need.source, need.target = whole, data+whole
	switch c.kind {
	case "direct":
		need.direct, need.source = data, whole+data
	case "relayed":
		need.relayed, need.source = data, whole+data
	case "rsync_ssh":
		// Through the daemon, which keeps the limit, then through ssh and rsync. What those two had read when the daemon was killed,
		// after two fifths, is not counted.
		need.direct, need.target = data, data+2*data*3/5+whole
	}
	for _, m := range []struct {
		what                 string
		got, need, allowance int64
	}{
		{"sent from source to target", direct, need.direct, data * 3 / 5},
		{"sent from source to server", up, need.relayed, data * 3 / 5},
		{"sent from server to target", down, need.relayed, data * 3 / 5},
		{"read by the source", sourceRead, need.source, data * 19 / 20},
		{"read by the target", targetRead, need.target, data * 19 / 20},
	} {
		w.t.Logf("%s: %.2f times the data; %.2f are needed", m.what, float64(m.got)/float64(data), float64(m.need)/float64(data))
		if m.got > m.need+m.allowance {
			w.t.Errorf("%s: %d bytes, where %d are needed", m.what, m.got, m.need)
		}
	}
	if need := need.direct + need.relayed; max(direct, min(up, down)) < need*9/10 || need > 0 && w.net.lost.Load() == 0 {
		w.t.Errorf("the files did not go over the lossy network: %s", w.net)
	}
}

// checkAgreement compares what the clients say, and what the target's disk holds.
func (o *oddTorrent) checkAgreement(w *torrentWorld, data int64) {
	var files [2][]torrents.File
	for i, s := range []*seeder{w.source, w.target} {
		got := s.client.Await(w.t, o.hash, func(t torrents.Torrent) bool { return t.Complete && t.Activity == torrents.Running })
		if got.Name != o.name || got.Category != oddSettings.Category || !slices.Equal(got.Labels, oddSettings.Labels) {
			w.t.Errorf("%s says %+v", s.client.Kind, got)
		}
		files[i] = s.client.Files(w.t, o.hash)
	}
	for i, f := range files[1] {
		files[1][i].Path = w.nameAt(w.source, f.Path)
	}
	if !reflect.DeepEqual(files[0], files[1]) || len(files[1]) != len(o.entries) || files[1][o.unwanted].Wanted {
		w.t.Errorf("the source's client says\n%+v\nand the target's\n%+v", files[0], files[1])
	}
	for _, s := range []*seeder{w.source, w.target} {
		for _, e := range o.entries {
			got, err := os.ReadFile(s.path("content", w.nameAt(s, o.name+"/"+e.Path)))
			if e.Path == unwantedFile && !os.IsNotExist(err) || e.Path != unwantedFile && (err != nil || !bytes.Equal(got, e.Data)) {
				w.t.Errorf("%s: %q has %d bytes, or others (%v)", s.name, e.Path, len(got), err)
			}
		}
	}
	if _, used := measure(w.target.path("content", o.name)); used > data+data/16 && !fillsHoles(w.target) {
		w.t.Errorf("%d bytes of data take %d at the target", data, used)
	}
	w.await(patience, "the job directories go", func() (bool, any) {
		left, _ := filepath.Glob(w.source.path("outbox", "jobs/*"))
		more, _ := filepath.Glob(w.target.path("receive", "jobs/*"))
		return len(left)+len(more) == 0, append(left, more...)
	})
}
