package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/sweep"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/api/shape"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

func TestCopiesStaySafeWithoutARequest(t *testing.T) {
	if !sweep.IsLong() {
		t.Skip("steps through an hour of the server's clock")
	}
	t.Parallel()
	r := newSafeRig(t, inClients)
	pass := func(d time.Duration) {
		r.clock.By(d)
		for _, h := range r.holders {
			h.clock.By(d)
		}
		r.scrubsBegin()
	}
	pass(82 * 24 * time.Hour)
	r.content("pack", "scrubbed at both", func(c shape.Content) bool {
		r.clock.By(20 * time.Second) // the server orders scrubs hourly, and a longer jump would take the daemons offline
		for _, h := range r.holders {
			h.clock.By(20 * time.Second)
			r.Admin("POST", "/daemons/"+h.ID.String()+"/inventory", map[string]any{"scope": "storage"})
		}
		return !slices.ContainsFunc(c.Copies, func(x shape.Copy) bool { return x.ReadAt == nil || x.ReadByJob != nil })
	})
	pass(10 * 24 * time.Hour)
	r.is("safe [ ]")
}

func TestMoreFilesAreSelected(t *testing.T) {
	for name, kind := range map[string]holding{"client": inClients, "directory": toADirectory} {
		t.Run(name, func(t *testing.T) { moreFilesAreSelected(t, kind) })
	}
}

// moreFilesAreSelected follows the steps that the policy's reason names.
func moreFilesAreSelected(t *testing.T, kind holding) {
	needs.Time(t)
	t.Parallel()
	r := twoDisks(t, kind)
	r.pack = r.seed(r.from, "pack", torrenttest.V1, clienttest.Torrent{Unwanted: []int{1}})
	r.enable(r.keepTwo(func(*shape.PolicyRule) {}))
	r.plans("pack met: 2 copies of the selected files")
	r.rest()

	r.removeTorrent(r.from) // without peers, this is how a client comes to have the other file
	whole := r.seed(r.from, "pack", torrenttest.V1, clienttest.Torrent{})
	steps, aside := "remove the torrent from its client, move its files", t.TempDir()
	if r.to.program == nil {
		steps = "move its files and .archive-control/torrents/" + whole.hash + ".*"
	}
	r.plans("pack unmet: 1 of 2 copies; fewer files are selected at to, and jobs do not change a selection; to copy it anew, go to to, " +
		steps + " out of root to-content, then run `signalbox policies retry NAME`")
	if n := r.Count(`SELECT count(*) FROM archive_batch_items`); n != 1 {
		t.Errorf("%d items, want no second one that is bound to fail", n)
	}

	if r.to.program != nil {
		r.removeTorrent(r.to)
	}
	names, err := filepath.Glob(r.to.Path("content", ".archive-control/torrents/"+whole.hash+".*"))
	must(t, err)
	if r.to.program != nil {
		names = nil
	}
	for _, name := range append(names, r.to.Path("content", "pack")) {
		must(t, os.Rename(name, filepath.Join(aside, filepath.Base(name))))
	}
	r.Do("POST", keepPolicy+"/retry", map[string]any{}, 200, nil)
	r.plans("pack met: 2 copies")
	r.rest()
	r.scrubsBegin() // the source's files have changed since they were read
	if c := r.hasVerdict("pack", "safe"); c.Partial {
		t.Errorf("content %+v", c)
	}
	there := listing(t, r.to.Path("content", "pack"))
	for _, e := range whole.entries {
		if there[e.Path] != string(e.Data) {
			t.Errorf("the new copy has other bytes of %s", e.Path)
		}
	}
}

// The steps are those that the reasons name, one after the other.
func TestDroppedContentGoesToAMachineThatJoinsLater(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := &safeRig{clientRig: newClientRig(t)}
	r.from, r.to = r.mocked("from", "transmission 4.0.6"), r.mocked("to", "qbittorrent 5.0.4")
	third := r.holder("third", nil)
	r.to.Options.Dialer, third.Options.Dialer = mounting{r.to.Options.Dialer}, mounting{mounting{third.Options.Dialer}} // three devices
	for _, h := range r.holders {
		h.Config.Roots[0].Disk = h.Name
	}
	r.holders = r.holders[:2]
	r.startAll()
	r.between(r.from, r.to)
	r.pack = r.seed(r.from, "pack", torrenttest.V1, clienttest.Torrent{})
	r.enable(r.keepTwo(func(*shape.PolicyRule) {}))
	r.plans("pack met")
	r.rest()
	r.removeTorrent(r.from)
	r.plans("pack unmet: from no longer has it: 1 of 2 copies; no other daemon may take one (add a machine with `signalbox daemons invite`, " +
		"and name it among the policy's targets); `signalbox policies forget NAME` stops keeping it")

	third.Start()
	r.online(third.machine)
	r.enable(r.keepTwo(func(rule *shape.PolicyRule) {
		rule.To = append(rule.To, shape.PolicyPlace{Daemon: shape.UUID(third.ID.String())})
	}))
	r.plans("(create one: `signalbox routes create NAME --from to --to third`)")
	r.between(r.to, third)
	r.plans("pack met: 2 copies")
	r.intact(third, r.pack)
}
