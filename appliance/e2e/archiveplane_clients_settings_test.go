package e2e

import (
	"os"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/backend"
	torrents "signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// twoQBittorrents returns a rig with a route from the first to the second, whose category "tv" deletes files at a share limit.
func twoQBittorrents(t *testing.T) (r *clientRig, from, to *holder) {
	r = newClientRig(t)
	from, to = r.mocked("from", "qbittorrent 5.3.0"), r.mocked("to", "qbittorrent 5.3.0")
	to.program.Do(t, "torrents/createCategory", map[string]any{"category": "tv", "shareLimitAction": "RemoveWithContent", "seedingTimeLimit": "1"})
	r.startAll()
	r.between(from, to)
	return r, from, to
}

// setTimeLimit sets a torrent's limit of the seeding time as its user would: -1 is none, -2 its category's.
func (h *holder) setTimeLimit(t *testing.T, p pack, minutes string) {
	h.program.Do(t, "torrents/setShareLimits", map[string]any{"hashes": p.hash, "ratioLimit": "-1", "seedingTimeLimit": minutes,
		"inactiveSeedingTimeLimit": "-1", "shareLimitAction": "Default", "shareLimitsMode": "Default"})
}

var inHD = clienttest.Torrent{Settings: torrents.Settings{Category: "tv/hd"}}

func TestMoveIntoADeletingCategoryWithExcludedNames(t *testing.T) {
	t.Parallel()
	r, from, to := twoQBittorrents(t)
	to.program.Prefer(t, map[string]any{"excluded_file_names_enabled": true, "excluded_file_names": "*.mkv", "use_unwanted_folder": true})
	p := r.seed(from, "pack", torrenttest.V1, inHD)
	for _, name := range []string{"pack/" + p.entries[0].Path, "pack"} { // old enough for a new mtime at the target to show
		must(t, os.Chtimes(from.Path("content", name), time.Time{}, time.Unix(1_500_000_000, 0)))
	}
	preview := r.copying("pack", nil)
	r.warns(preview, `deletes files when a share limit is reached in the category "tv"`, true)
	before := torrentState{Name: "pack", Category: "tv/hd", Labels: []string{}}
	after := before
	after.ShareLimits = backend.NoLimits()
	r.move(from, to, preview, before, after, false)
	r.intact(to, p)
}

func TestSourceStaysWhileTheTargetIsSetToDeleteItsCopy(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	r, from, to := twoQBittorrents(t)
	p := r.seed(from, "pack", torrenttest.V1, inHD)
	r.seed(to, "pack", torrenttest.V1, inHD)
	const words = "will delete its copy when the torrent reaches its share limit"
	r.refused(r.preview(r.transfer("pack", map[string]any{"evict_after": true, "destination": map[string]any{"root": "to-content"}})), "unsafe_state", words)
	preview := r.preview(map[string]any{"operation": "adopt", "source": map[string]any{"daemon": to.ID, "resource": r.resource(to.machine, "pack")},
		"destination": map[string]any{"root": "to-content"}})
	r.warns(preview, words, true)
	copied := r.await(r.startJob(preview).ID, "completed")
	r.rest()
	evict := func() archivePreview { return r.preview(r.evict(copied.ID, "pack", nil)) }
	r.refused(evict(), "unsafe_state", words)

	// The limit comes back after the preview has passed.
	to.setTimeLimit(t, p, "-1")
	g := to.hold("verify: read")
	j := r.startJob(evict())
	g.await()
	to.setTimeLimit(t, p, "-2")
	g.release()
	r.fails(r.await(j.ID, "failed"), "unsafe_state", "will delete this copy")
	r.intact(from, p)
	r.rest()

	// It comes back while the source is in the trash.
	to.setTimeLimit(t, p, "-1")
	j = r.awaitWait(r.startJob(evict()).ID, "retention")
	to.setTimeLimit(t, p, "-2")
	r.endRetention()
	r.await(j.ID, "manual")
	r.explained(j.ID, words)
	if len(trash(t, from.machine)) == 0 {
		t.Error("the trash is empty")
	}
}

func TestCommitComparesTheClientWithThePlan(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	priority := func(id, priority string) func(*testing.T, *holder, pack) {
		return func(t *testing.T, h *holder, p pack) {
			h.program.Do(t, "torrents/filePrio", map[string]any{"hash": p.hash, "id": id, "priority": priority})
		}
	}
	limit := func(t *testing.T, h *holder, p pack) { h.setTimeLimit(t, p, "-2") }
	for _, c := range []struct {
		name, point, state, words string
		change, undo              func(*testing.T, *holder, pack)
	}{
		{"deselected", "commit: active", "manual", "has deselected pack/c", priority("2", "0"), nil},
		{"selected", "commit: active", "manual", "has selected pack/b/extra", priority("1", "1"), nil},
		{"limited", "commit: active", "manual", "will delete this copy", limit, func(t *testing.T, h *holder, p pack) { h.setTimeLimit(t, p, "-1") }},
		{"limited before the record", "register: effect", "failed", "will delete this copy", limit, nil},
		{"moved", "commit: active", "manual", `directory "elsewhere"`, func(t *testing.T, h *holder, p pack) {
			h.program.Do(t, "torrents/setLocation", map[string]any{"hashes": p.hash, "location": "/downloads/elsewhere"})
		}, nil},
		{"deleted", "commit: active", "manual", "pack/c, which the job has delivered, is no longer", func(t *testing.T, h *holder, _ pack) {
			must(t, os.Remove(h.Path("content", "pack/c")))
		}, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			r, from, to := twoQBittorrents(t)
			p := r.seed(from, "pack", torrenttest.V1, clienttest.Torrent{Settings: inHD.Settings, Unwanted: []int{1}})
			g := to.hold(c.point)
			j := r.startJob(r.copying("pack", nil))
			g.await()
			c.change(t, to, p)
			g.release()
			r.await(j.ID, c.state)
			r.explained(j.ID, c.words)
			if c.undo != nil {
				c.undo(t, to, p)
				r.resolve(j.ID, "resume")
				r.Eventually("the job to complete", func() bool { return r.job(j.ID).State == "completed" })
			}
		})
	}
}
