package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/api/shape"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

func TestPolicySaysThatAFullTrashStopsItsEvictions(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	r := &clientRig{archiveRig: newSmallTrashRig(t), routes: map[[2]*holder]string{}}
	from, to := r.mocked("from", "qbittorrent 5.0.4"), r.mocked("to", "qbittorrent 5.0.4")
	r.startAll()
	r.between(from, to)
	for i := range trashRoom + 1 {
		r.seed(from, fmt.Sprint("pack", i), torrenttest.V1, clienttest.Torrent{})
	}
	r.enablePolicy("keep", from.machine, to.machine, evictsAtOnce)
	for n := range trashRoom {
		r.Eventually("the next eviction", func() bool {
			r.hurryItems()
			return r.Count(`SELECT count(*) FROM archive_jobs WHERE operation = 3 AND wait_reason = 90`) > n
		})
	}
	r.awaitVerdict("unmet: its eviction cannot start: daemon from has 14 open jobs")
	r.Eventually("the status to give the cause", func() bool { return r.statusSays("raise archive.max_active_jobs") })

	r.Do("POST", "/jobs/"+r.jobInTrash()+"/restore", fields{}, 200, nil)
	r.Eventually("the last eviction", func() bool {
		return r.Count(`SELECT count(*) FROM archive_jobs WHERE operation = 3`) > trashRoom && !r.statusSays("archive.max_active_jobs")
	})
}

func (r *archiveRig) jobInTrash() string {
	var jobs struct{ Items []archiveJob }
	r.Do("GET", "/jobs?state=waiting", nil, 200, &jobs)
	return jobs.Items[0].ID
}

func TestPolicySaysWhatTheQueueWaitsFor(t *testing.T) {
	r, from, to := newPolicyClients(t)
	r.Do("PATCH", "/archive/queue", map[string]any{"paused": true}, 200, nil)
	r.enablePolicy("keep", from.machine, to.machine)
	r.awaitVerdict("; it waits: the queue is paused")
}

func TestAllowingLibraryLinksEndsThePauseAfterTheirRefusal(t *testing.T) {
	needs.WholeSuite(t)
	r, from, to := newPolicyClients(t)
	must(t, os.Link(from.Path("content", "pack/c"), from.Path("content", "library")))
	r.enablePolicy("keep", from.machine, to.machine, evictsAtOnce)
	r.awaitVerdict("allow library links")
	r.changePolicy("keep", func(rule *shape.PolicyRule) { rule.GiveUp.AllowLibraryLinks = true })
	if plan := strings.Join(r.policyVerdicts(), "\n"); !strings.Contains(plan, "pack due") {
		t.Fatalf("the dry run is %s", plan)
	}
	r.Do("POST", keepPolicy+"/enable", fields{"revision": 2}, 200, nil)
	r.awaitEviction()
}

func TestDryRunPromisesNoEvictionThatIsRefused(t *testing.T) {
	r, from, to := newPolicyClients(t)
	r.enablePolicy("keep", from.machine, to.machine, fields{"copies": 1})
	r.awaitVerdict("pack met")
	r.rest()
	must(t, os.Link(from.Path("content", "pack/c"), from.Path("content", "library")))
	r.Do("POST", "/archive/policies/keep/disable", nil, 200, nil)
	r.changePolicy("keep", func(rule *shape.PolicyRule) { rule.GiveUp = &shape.PolicyGiveUp{} })
	r.awaitVerdict(`pack unmet: its eviction would be refused: file "pack/c" has 2 names`)
	r.changePolicy("keep", func(rule *shape.PolicyRule) { rule.GiveUp.AllowLibraryLinks = true })
	r.awaitVerdict("pack due")
}
