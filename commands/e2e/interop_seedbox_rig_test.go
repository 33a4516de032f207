//go:build interop

package e2e

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"signalbox/appliance/appliancetest/sweep"
	"signalbox/appliance/appliancetest/testkit"
	torrents "signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/api/shape"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// seedboxWorld is a server, a seedbox with qBittorrent, and a NAS with Transmission on a mergerfs pool.
type seedboxWorld struct {
	*torrentWorld
	box, nas *seeder
	disks    []string // the pool's branches
}

func newSeedboxWorld(t *testing.T) *seedboxWorld {
	control := newProcess(t, buildBinary(t))
	control.args, control.scheme = []string{"--server-tls", "internal"}, "https"
	control.start()
	w := &seedboxWorld{torrentWorld: &torrentWorld{netLoop: &netLoop{archiveLoop: &archiveLoop{t: t, control: control}}}}
	w.box, w.nas = &seeder{daemonProcess: bareMachine(t, control, "box")}, &seeder{daemonProcess: bareMachine(t, control, "nas")}
	for _, s := range []*seeder{w.box, w.nas} {
		w.must(os.Remove(filepath.Join(s.dir, "daemon.token"))) // the link brings it
		s.watch()
	}
	w.disks = beneathtest.MountFUSE(t, w.nas.path("content", ""), beneathtest.Mergerfs)
	// In a large library, qBittorrent 4.5 needs twenty times as long for each job as 5.1.
	suite := sweep.Length(clienttest.Installed, clienttest.Debian13)
	w.box.client = clienttest.Real(t, clienttest.QBittorrent, clienttest.Options{Suite: suite, Downloads: w.box.path("content", "torrents")})
	w.nas.client = clienttest.Real(t, clienttest.Transmission, clienttest.Options{Downloads: w.nas.path("content", "torrents")})
	w.must(os.MkdirAll(w.box.client.Downloads, 0o755))
	w.must(os.MkdirAll(w.nas.client.Downloads, 0o755))
	t.Cleanup(func() {
		if t.Failed() {
			w.report()
		}
	})
	return w
}

// join sets the machine's daemon up with the line that `daemons invite` prints. Both daemons run on one machine here, so
// their disks need names.
func (w *seedboxWorld) join(s *seeder) {
	var invited struct{ Invitations []struct{ Link string } }
	w.must(w.run(&invited, "daemons", "invite", s.name))
	password := filepath.Join(s.dir, "password")
	w.must(os.WriteFile(password, []byte(s.client.Password), 0o600))
	out, err := runProgram(context.Background(), []string{"HOME=" + s.dir}, s.binary, "daemon", "join", invited.Invitations[0].Link, "--config", s.config,
		"--disk", s.name, "--listen", "127.0.0.1:0",
		"--"+s.client.Kind, s.client.URL, "--client-user", s.client.Username, "--client-password-file", password)
	if err != nil {
		w.t.Fatalf("daemon join: %v\n%s", err, out)
	}
	s.start()
}

func (w *seedboxWorld) report() {
	for _, args := range [][]string{{"policies", "show", "keep"}, {"copies", "list"}, {"jobs", "list"}} {
		out, _ := exec.Command(w.control.binary, append(args, "--data-dir", w.control.dir)...).CombinedOutput()
		w.t.Logf("%v:\n%s", args, out)
	}
	w.t.Logf("box: %s\nnas: %s", w.box.tail(), w.nas.tail())
}

// release is a torrent and the bytes that it must have wherever it is.
type release struct {
	name, hash string
	metainfo   []byte
	// data has the selected files by their index in the torrent.
	data map[int][]byte
}

func (w *seedboxWorld) release(o torrenttest.Options, entries []torrenttest.Entry) *release {
	o.Version = torrenttest.V1
	r := &release{name: o.Name, metainfo: clienttest.Untracked(o, entries), data: map[int][]byte{}}
	m := testkit.Must(torrent.Parse(r.metainfo))
	r.hash = m.V1Hex()
	for i, f := range m.Files {
		r.data[i] = entries[slices.IndexFunc(entries, func(e torrenttest.Entry) bool { return filepath.Base(e.Path) == filepath.Base(f.Path) })].Data
	}
	return r
}

func isSeeding(t torrents.Torrent) bool { return t.Complete && t.Activity == torrents.Running }

func (w *seedboxWorld) seeding(s *seeder, r *release) torrents.Torrent {
	return s.client.Await(w.t, r.hash, isSeeding)
}

// filesAt asks the client where the torrent's files are.
func (w *seedboxWorld) filesAt(s *seeder, got torrents.Torrent) (paths []string) {
	for _, f := range testkit.Must(s.client.Driver.Files(w.t.Context(), got.Handle)) {
		paths = append(paths, filepath.Join(got.Dir, f.Path))
	}
	return paths
}

// checkSeeded asks the client, and compares the bytes at the places that the client names.
func (w *seedboxWorld) checkSeeded(s *seeder, releases ...*release) {
	w.t.Helper()
	listed := map[string]torrents.Torrent{} // a list for each torrent would take hours in a large library
	for _, got := range testkit.Must(s.client.Driver.List(w.t.Context())) {
		listed[got.V1] = got
	}
	for _, r := range releases {
		if !isSeeding(listed[r.hash]) {
			listed[r.hash] = w.seeding(s, r)
		}
		paths := w.filesAt(s, listed[r.hash])
		for i, want := range r.data {
			w.checkBytes(paths[i], want)
		}
	}
}

func (w *seedboxWorld) checkBytes(path string, want []byte) {
	w.t.Helper()
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
		w.t.Errorf("%s has %d bytes instead of %d, or others (%v)", path, len(got), len(want), err)
	}
}

// storedAtNAS counts the different files with these bytes on the pool's disks, where inode numbers are real.
func (w *seedboxWorld) storedAtNAS(data []byte) int {
	var seen []os.FileInfo
	for _, disk := range w.disks {
		_ = filepath.Walk(disk, func(path string, info os.FileInfo, err error) error {
			if err != nil || info.Size() != int64(len(data)) || slices.ContainsFunc(seen, func(s os.FileInfo) bool { return os.SameFile(s, info) }) {
				return nil
			}
			if got, _ := os.ReadFile(path); bytes.Equal(got, data) {
				seen = append(seen, info)
			}
			return nil
		})
	}
	return len(seen)
}

// awaitVerdicts lists the copies anew until these have their verdicts, and the rest of the library is safe.
func (w *seedboxWorld) awaitVerdicts(l *seedboxLibrary, unsafe map[*release]string) {
	w.t.Helper()
	want := map[string]string{}
	for r, verdict := range unsafe {
		want["btih:"+r.hash] = verdict
	}
	w.await(patience, fmt.Sprintf("all is safe but %v", want), func() (bool, any) {
		var page shape.ContentPage
		err := w.run(&page, "copies", "list", "--rescan", "--unsafe")
		got := map[string]string{}
		for _, c := range page.Items {
			got[c.Key] = c.Verdict
		}
		return err == nil && maps.Equal(got, want) && page.Counts["safe"] == len(l.all)-len(want), fmt.Sprint(got, page.Counts, err)
	})
}

// cleanOrphans has qbit_manage delete every file below the seedbox's download folder that belongs to no torrent.
func (w *seedboxWorld) cleanOrphans(python string) {
	w.t.Helper()
	c, dir := w.box.client, w.t.TempDir()
	orphan := filepath.Join(c.Downloads, "orphan.txt")
	w.must(os.WriteFile(orphan, []byte("of no torrent"), 0o644))
	w.must(os.WriteFile(filepath.Join(dir, "config.yml"), fmt.Appendf(nil, `qbt: {host: %q, user: %q, pass: %q}
directory: {root_dir: %q}
cat: {films: %[4]q}
tracker: {other: {tag: other}}
recyclebin: {enabled: false}
orphaned: {empty_after_x_days: 0, max_orphaned_files_to_delete: -1}
`, c.URL, c.Username, c.Password, c.Downloads), 0o600))
	// qbit_manage asks the internet for its newest version; this proxy answers instead.
	proxy := httptest.NewServer(http.NotFoundHandler())
	defer proxy.Close()
	out, err := runProgram(context.Background(), []string{"HOME=" + dir, "https_proxy=" + proxy.URL}, python, "-c", "import qbit_manage; qbit_manage.main()",
		"--run", "--rem-orphaned", "--skip-qb-version-check", "--config-dir", dir)
	if err != nil || exists(orphan) {
		w.t.Fatalf("qbit_manage has not cleaned: %v\n%s", err, out)
	}
}

// rot changes a byte as a disk would, under the same size and mtime.
func (w *seedboxWorld) rot(path string) {
	info := testkit.Must(os.Stat(path))
	f := testkit.Must(os.OpenFile(path, os.O_RDWR, 0))
	b := make([]byte, 1)
	testkit.Must(f.ReadAt(b, info.Size()/2))
	testkit.Must(f.WriteAt([]byte{^b[0]}, info.Size()/2))
	testkit.NoError(w.t, f.Close(), os.Chtimes(path, info.ModTime(), info.ModTime()))
}
