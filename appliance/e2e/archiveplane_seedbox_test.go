package e2e

import (
	"os"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/api/shape"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// keepTwoOn enables a policy that wants two copies, one of them on r.to, and leaves the other targets open.
func (r *safeRig) keepTwoOn() {
	r.t.Helper()
	r.enable(r.keepTwo(func(rule *shape.PolicyRule) { rule.On, rule.To = rule.To, nil }))
}

// packIsKept has such a policy copy the torrent "pack", and two more so that its removal does not look like the loss of a disk.
func (r *safeRig) packIsKept() pack {
	r.t.Helper()
	r.seed(r.from, "show", torrenttest.V1, clienttest.Torrent{})
	r.seed(r.from, "tune", torrenttest.V1, clienttest.Torrent{})
	p := r.seed(r.from, "pack", torrenttest.V1, clienttest.Torrent{})
	r.keepTwoOn()
	r.settles("pack safe, show safe, tune safe", r.from.machine, r.to.machine)
	r.plansForPack("pack met")
	return p
}

func (r *safeRig) plansForPack(want string) {
	r.t.Helper()
	r.plans(want, "show met", "tune met")
}

func TestAListedTorrentWithoutFilesRaisesAnAlert(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	for _, end := range []string{"removed", "dismissed", "put back"} {
		t.Run(end, func(t *testing.T) {
			t.Parallel()
			r := twoDisks(t, toADirectory)
			p := r.packIsKept()

			must(t, os.RemoveAll(r.from.Path("content", "pack")))
			r.settles("pack single from:gone!, show safe, tune safe", r.from.machine)
			r.alarms(0, 1)
			r.plansForPack("pack unmet: its files are gone from from: 1 of 2 copies")

			switch end {
			case "removed":
				must(t, r.from.program.Driver.Remove(t.Context(), p.hash))
				r.plansForPack("pack met: deleted or renamed at from")
			case "dismissed":
				r.Do("POST", "/copies/btih:"+p.hash+"/dismiss", nil, 204, nil)
				r.plansForPack("pack unmet: the copy at from is incomplete")
			case "put back":
				torrenttest.Lay(t, r.from.Path("content", "pack"), p.entries)
				r.plansForPack("pack met")
			}
			r.alarms(0, 0)
		})
	}
}

func TestADeletedTorrentDoesNotSeedInAnotherClient(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	r := &safeRig{clientRig: beforeScrubHours(t)}
	r.from, r.to = r.mocked("from", "transmission 4.0.6"), r.holder("to", nil)
	other := r.mocked("other", "qbittorrent 5.0.4")
	r.startOnTwoDisks()
	r.between(r.to, other)
	p := r.packIsKept()

	must(t, r.from.program.Driver.Remove(t.Context(), p.hash))
	must(t, os.RemoveAll(r.from.Path("content", "pack")))
	r.plansForPack("pack met: deleted or renamed at from; it stays at to")
	if n := r.Count(`SELECT count(*) FROM archive_jobs`); n != 3 {
		t.Errorf("there are %d jobs, want only the first three transfers", n)
	}
}

func TestACopyMountedBelowTheSourceRootIsNoSecondCopy(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := twoDisks(t, toADirectory)
	p := r.seed(r.from, "pack", torrenttest.V1, clienttest.Torrent{})
	r.keepTwoOn()
	share := r.from.Path("content", "nas")
	must(t, os.Mkdir(share, 0o755))
	beneathtest.MountShare(t, r.to.Path("content", ""), share)
	r.hasVerdict("pack", "safe")

	must(t, os.RemoveAll(r.from.Path("content", "pack")))
	was, _ := r.from.program.Torrent(t, p.hash)
	r.from.program.SetLocation(t, p.hash, was.Dir+"/nas")
	c := r.content("pack", "listed on the share", func(c shape.Content) bool {
		r.copiesNow(r.from.machine)
		return len(c.Copies) == 2 && c.Copies[0].RelativeDir == "nas" && c.Copies[0].Complete && !c.Copies[0].Claimed
	})
	if c.Verdict != "unproven" || !strings.Contains(c.Reason, "another mount (nas)") {
		t.Errorf("the verdict is %s: %s", c.Verdict, c.Reason)
	}
}
