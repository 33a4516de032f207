package console_test

import (
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// withClient has the mock of a torrent client hold a machine's content.
func withClient(t *testing.T, m *appliancetest.Machine) *clienttest.Program {
	t.Helper()
	p := clienttest.Mock(t, "qbittorrent 5.1.0", clienttest.Options{Downloads: m.Path(appliancetest.ContentRoot, "")})
	b := &m.Config.Backend
	b.Kind, b.URL, b.User, b.TorrentsDir, b.PasswordFile = p.Kind, p.URL, p.Username, p.TorrentsDir, m.Path("password", "")
	m.Options.QuietWith = p.Clock()
	if err := os.WriteFile(b.PasswordFile, []byte(p.Password+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return p
}

// newTorrentRig has holiday as a stopped torrent on nas, whose two files share a piece. It returns attic's client and the infohash.
func newTorrentRig(t *testing.T, more func(attic *appliancetest.Machine)) (r *archiveRig, target *clienttest.Program, infohash string) {
	entries := []torrenttest.Entry{{Path: "a.mkv", Data: torrenttest.Bytes(1, 40_000)}, {Path: "b.mkv", Data: torrenttest.Bytes(2, 30_000)}}
	metainfo := clienttest.Untracked(torrenttest.Options{Version: torrenttest.V1, Name: "holiday"}, entries)
	meta, err := torrent.Parse(metainfo)
	if err != nil {
		t.Fatal(err)
	}
	r = newArchiveRig(t, func(nas, attic *appliancetest.Machine) {
		dir := nas.Path(appliancetest.ContentRoot, "holiday")
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		torrenttest.Lay(t, dir, entries)
		withClient(t, nas).Seed(t, metainfo, clienttest.Torrent{Stopped: true})
		target = withClient(t, attic)
		more(attic)
	})
	return r, target, meta.V1Hex()
}

// ticked is the name and value with which a browser sends the box that has that label.
func (p seen) ticked(label string) []string {
	p.t.Helper()
	before, _, found := strings.Cut(p.html, label)
	if !found {
		p.t.Fatalf("%s has no %q", p.path, label)
	}
	p.html = before[strings.LastIndex(before, "<input"):]
	return []string{p.capture(`name="([^"]+)"`), p.capture(`value="([^"]+)"`)}
}

func TestATorrentIsStartedByItsBoxAndItsCopiesWearTheirBadges(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	commits := make(chan struct{})
	goOn := sync.OnceFunc(func() { close(commits) })
	defer goOn()
	r, target, infohash := newTorrentRig(t, func(attic *appliancetest.Machine) {
		attic.Options.Reached = func(point string) {
			if point == "commit: before the record" { // its client lists the torrent by then
				<-commits
			}
		}
	})
	content := r.get("/copies/holiday").shows("nas complete according to its client")
	r.preview(r.nas, "transfer", "copy", "true").shows("Stays stopped in", "(“Start torrents at the target even if they are private, or stopped at the source” changes that)")

	form := r.get("/jobs/new")
	start := append(form.ticked("Start torrents at the target"), "copy", "true")
	r.post(form.path, append(append(form.ticked("Do not start torrents"), start...), "what", form.offered("what"), "operation", "transfer", "route", r.route)...).
		is(http.StatusUnprocessableEntity, "Cannot be ticked together")
	job := r.post(r.preview(r.nas, "transfer", start...).shows("Seeds in").lacks("stays stopped").leads("Copy…"))
	r.s.Eventually("the copy that is being verified", func() bool {
		r.post("/inventory")
		return strings.Contains(r.get(content.path).text(), "attic being verified")
	})
	goOn()
	r.until(job.path, "holiday completed")
	target.Await(t, infohash, func(got client.Torrent) bool { return got.Complete && got.Activity == client.Running })
	r.s.Eventually("the job to vouch for both copies", func() bool {
		r.post("/inventory")
		text := r.get(content.path).text()
		return strings.Contains(text, "attic complete") && !strings.Contains(text, "according to its client")
	})
}

func TestPiecesAreDroppedOnlyByTheirBox(t *testing.T) {
	t.Parallel()
	r, _, _ := newTorrentRig(t, func(*appliancetest.Machine) {})
	part := []string{"files", "a.mkv", "copy", "true"}
	r.preview(r.nas, "transfer", part...).shows("these bytes go along").lacks("Pieces dropped")
	accept := r.get("/jobs/new").ticked("Accept torrent pieces that cannot be verified")
	preview := r.preview(r.nas, "transfer", append(part, accept...)...).shows("Pieces dropped 1", "as you accepted")
	r.until(r.post(preview.leads("Copy…")).path, "holiday completed")
	_, wanted := os.Stat(r.attic.Path(appliancetest.ContentRoot, "holiday/a.mkv"))
	if _, other := os.Stat(r.attic.Path(appliancetest.ContentRoot, "holiday/b.mkv")); wanted != nil || !os.IsNotExist(other) {
		t.Errorf("the requested file: %v; the other: %v", wanted, other)
	}
}
