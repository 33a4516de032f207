package e2e

import (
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

// The steps are those that the reasons name, one after the other.
func TestDroppedContentGoesToAMachineThatJoinsLater(t *testing.T) {
	needs.WholeSuite(t)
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
		"and name it among the policy's targets); if its disk has failed, `signalbox policies restore keep` copies it back; " +
		"`signalbox policies forget keep` stops keeping it")

	third.Start()
	r.enable(r.keepTwo(func(rule *shape.PolicyRule) {
		rule.To = append(rule.To, shape.PolicyPlace{Daemon: shape.UUID(third.ID.String())})
	}))
	r.plans("(create one: `signalbox routes create to-to-third --from to --to third`)")
	r.between(r.to, third)
	r.plans("pack met: 2 copies")
	r.intact(third, r.pack)
}
