package e2e

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

const editedTag = "a tag that no copy has"

// tag writes into a file in place, as a tagger does.
func (r *archiveRig) tag(file string, keepMtime bool) {
	r.t.Helper()
	was, err := os.Stat(file)
	r.must(err)
	f, err := os.OpenFile(file, os.O_WRONLY, 0)
	r.must(err)
	_, err = f.WriteString(editedTag)
	r.must(errors.Join(err, f.Close()))
	if keepMtime {
		r.must(os.Chtimes(file, time.Time{}, was.ModTime()))
	}
}

func (r *archiveRig) stillTagged(m *machine, name string) {
	r.t.Helper()
	if data, err := os.ReadFile(m.Path("content", name)); !strings.HasPrefix(string(data), editedTag) {
		r.t.Errorf("the edit of %s at %s is lost: %v", name, m.Name, err)
	}
}

// TestEvictKeepsAnEditedSource edits torrents of a client, which does not notice, and of a directory, before and after RELEASE.
func TestEvictKeepsAnEditedSource(t *testing.T) {
	t.Parallel()
	r := newClientRig(t)
	q, d, vault := r.mocked("q", "qbittorrent 5.1.0"), r.holder("d", nil), r.holder("vault", nil)
	r.startAll()
	copied := func(from, to *holder, name string) string {
		r.between(from, to)
		id := r.await(r.startJob(r.copying(name, nil)).ID, "completed").ID
		r.rest()
		return id
	}

	r.seed(q, "early", torrenttest.V1, clienttest.Torrent{})
	parent := copied(q, d, "early")
	r.tag(q.Path("content", "early/a ä.mkv"), false)
	r.fails(r.await(r.startJob(r.preview(r.evict(parent, "early", nil))).ID, "failed"), "stale_fingerprint", "a ä.mkv", "nothing was evicted")
	r.stillTagged(q.machine, "early/a ä.mkv")
	r.holds(q, torrentState{Name: "early", Labels: []string{}})
	r.rest()

	parent = copied(d, vault, "early")
	r.tag(d.Path("content", "early/a ä.mkv"), true)
	r.refused(r.preview(r.evict(parent, "early", nil)), "stale_fingerprint", "not what was copied")

	r.seed(q, "late", torrenttest.V2, clienttest.Torrent{})
	parent = copied(q, d, "late")
	id := r.awaitWait(r.startJob(r.preview(r.evict(parent, "late", nil))).ID, "retention").ID
	r.tag(q.Path("content", ".archive-control/trash/"+id+"/late/c"), true)
	r.endRetention()
	r.hurry(id, "manual")
	r.explained(id, "late/c in the trash differs from the copy", "jobs restore")
	r.Do("POST", "/jobs/"+id+"/restore", map[string]any{}, 200, nil)
	r.await(id, "cancelled")
	r.explained(id, "late/c is back with its changes")
	r.stillTagged(q.machine, "late/c")
	if s, there := r.state(q, "late"); there {
		t.Errorf("the client has the torrent again, and may download over the edit: %+v", s)
	}
}
