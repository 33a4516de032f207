package e2e

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	torrents "signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/api/shape"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// TestPolicyBetweenTorrentClients has a policy choose by label, keep a source that has not seeded enough, tell people of what it
// cannot do, and give the source up once its rule allows it.
func TestPolicyBetweenTorrentClients(t *testing.T) {
	t.Parallel()
	r, h := newClientRig(t), newHook(t)
	var channel struct{ ID string }
	r.Do("POST", "/projects/default/notifications/channels", map[string]any{"name": "ops", "kind": "webhook", "settings": map[string]any{"url": h.URL}}, 201, &channel)
	r.Do("POST", "/projects/default/notifications/rules", map[string]any{"name": "trouble", "trigger": "system_trouble", "channels": []string{channel.ID}}, 201, nil)
	from, to := r.mocked("from", "qbittorrent 5.0.4"), r.mocked("to", "transmission 4.0.6")
	r.startAll()
	r.between(from, to)
	pack := r.seed(from, "pack", torrenttest.V1, clienttest.Torrent{Settings: torrents.Settings{Labels: []string{"done"}}})
	r.seed(from, "other", torrenttest.V1, clienttest.Torrent{})

	const path = "/archive/policies/keep"
	rule := func(copies int, giveUp map[string]any) map[string]any {
		return map[string]any{"source": from.ID, "select": map[string]any{"labels": []string{"done"}}, "copies": copies,
			"on": []any{map[string]any{"daemon": to.ID}}, "keep_free_bytes": 1, "give_up": giveUp}
	}
	plans := func(want string) {
		t.Helper()
		r.Eventually("a plan that says "+want, func() bool {
			var plan struct {
				Items []struct {
					Name, Verdict, Why string
					At                 []string
				}
			}
			r.Do("GET", path+"/plan", nil, 200, &plan)
			return len(plan.Items) == 1 && strings.Contains(fmt.Sprint(plan.Items[0]), want)
		})
	}
	var p struct{ ID string }
	r.Do("POST", "/archive/policies", map[string]any{"name": "keep", "rule": rule(1, map[string]any{"ratio": 2})}, 201, &p)
	r.Do("POST", path+"/enable", map[string]any{"revision": 1}, 200, nil)
	plans("pack met 1 copy; the source stays: ratio 0 of 2 [from to]")
	r.intact(to, pack)

	r.Do("PUT", path, map[string]any{"rule": rule(2, map[string]any{}), "confirm": true}, 200, nil)
	r.Do("POST", path+"/enable", map[string]any{"revision": 1}, 409, nil)
	r.Do("POST", path+"/enable", map[string]any{"revision": 2}, 200, nil)
	r.listed("system_trouble", p.ID, true)
	r.Eventually("a message about the policy", func() bool {
		return slices.ContainsFunc(h.accepted(), func(m map[string]any) bool { return strings.Contains(fmt.Sprint(m["data"]), p.ID) })
	})

	r.Do("PUT", path, map[string]any{"rule": rule(1, map[string]any{}), "confirm": true}, 200, nil)
	r.Do("POST", path+"/enable", map[string]any{"revision": 3}, 200, nil)
	plans("pack met 1 copy [to]")
	r.listed("system_trouble", p.ID, false)
	r.holds(to, torrentState{Name: "pack", Labels: []string{"done"}})
	if n := r.Count(`SELECT count(*) FROM archive_jobs`); n != 2 {
		t.Errorf("%d jobs, want one transfer and one eviction", n)
	}
}

// TestPolicyDoesNotBelieveAClient takes a file from a copy that the eviction does not rest on, and whose client goes on saying
// 100 %: before the source is given up, and again before its trash is emptied.
func TestPolicyDoesNotBelieveAClient(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	r := newClientRig(t)
	from, to, third := r.mocked("from", "qbittorrent 5.0.4"), r.mocked("to", "qbittorrent 5.0.4"), r.mocked("third", "qbittorrent 5.0.4")
	r.startAll()
	r.between(from, to)
	r.seed(from, "pack", torrenttest.V1, clienttest.Torrent{})
	r.seed(third, "pack", torrenttest.V1, clienttest.Torrent{})
	r.adopt(third, torrentState{Name: "pack"})
	r.await(r.startJob(r.copying("pack", nil)).ID, "completed")
	r.rest()
	file, away := third.Path("content", "pack/c"), third.Path("content", "away")
	must(t, os.Rename(file, away))

	const path = "/archive/policies/keep"
	r.Do("POST", "/archive/policies", map[string]any{"name": "keep", "rule": map[string]any{"source": from.ID, "select": map[string]any{"all": true}, "copies": 1,
		"on": []any{map[string]any{"daemon": to.ID}, map[string]any{"daemon": third.ID}}, "give_up": map[string]any{"retention_seconds": 60}}}, 201, nil)
	r.Do("POST", path+"/enable", map[string]any{"revision": 1}, 200, nil)
	const evictions = `SELECT count(*) FROM archive_jobs WHERE operation = 3`
	r.Eventually("the policy to miss the copy", func() bool {
		_, plan := r.Admin("GET", path+"/plan", nil)
		return strings.Contains(string(plan), "no route leads") || r.Count(evictions) > 0
	})
	if r.Count(evictions) > 0 {
		t.Fatal("the source is given up")
	}

	// A file that was seen missing counts again once it was read.
	bringBack := func() {
		must(t, os.Rename(away, file))
		c := r.content("pack", "listed", func(shape.Content) bool { return true })
		r.Do("POST", "/copies/"+c.Key+"/scrub", map[string]any{"daemon": third.ID}, 202, nil)
		r.content("pack", "read again", func(c shape.Content) bool {
			r.state(third, "pack")
			return slices.ContainsFunc(c.Copies, func(x shape.Copy) bool { return x.Daemon == "third" && x.Complete && x.ReadAt != nil })
		})
	}
	r.Do("POST", path+"/disable", map[string]any{}, 200, nil) // or it would adopt that copy, and rest the eviction on it
	bringBack()
	r.Do("POST", path+"/enable", map[string]any{"revision": 1}, 200, nil)
	var jobs struct{ Items []archiveJob }
	r.Eventually("the eviction", func() bool {
		r.Do("POST", path+"/retry", map[string]any{}, 200, nil)
		r.Do("GET", "/jobs", nil, 200, &jobs)
		return jobs.Items[0].Operation == "evict"
	})
	id := r.awaitWait(jobs.Items[0].ID, "retention").ID

	must(t, os.Rename(file, away))
	from.clock.By(2 * time.Minute)
	r.clock.By(2 * time.Minute)
	r.awaitWait(id, "retry_backoff")
	r.Eventually("the reason", func() bool {
		j := r.job(id)
		return j.Waiting != nil && strings.Contains(j.Waiting.Detail, "policy keep requires a copy at third")
	})
	if len(trash(t, from.machine)) == 0 {
		t.Fatal("the trash is empty")
	}
	bringBack()
	r.hurry(id, "completed")
}

func TestPolicyTakes500Paths(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	r := newClientRig(t)
	from, to := r.mocked("from", "qbittorrent 5.0.4"), r.mocked("to", "transmission 4.0.6")
	r.startAll()
	r.between(from, to)
	pack := r.seed(from, "pack", torrenttest.V1, clienttest.Torrent{})

	// Only the last path matches. The others have the greatest length, so the rule does not fit into an audit entry.
	rule := shape.PolicyRule{Source: shape.UUID(from.ID.String()), Copies: 2, KeepFreeBytes: 1}
	for i := range 499 {
		rule.Select.Paths = append(rule.Select.Paths, fmt.Sprintf("media/%04090d", i))
	}
	rule.Select.Paths = append(rule.Select.Paths, "*")
	const path = "/archive/policies/many"
	var p shape.ArchivePolicy
	r.Do("POST", "/archive/policies", shape.NewArchivePolicy{Name: "many", Rule: rule}, 201, nil)
	r.Do("PUT", path, shape.ArchivePolicyChange{Rule: rule}, 200, &p)
	if !slices.Equal(p.Rule.Select.Paths, rule.Select.Paths) {
		t.Fatalf("the %d stored paths differ from those sent", len(p.Rule.Select.Paths))
	}
	r.Do("POST", path+"/enable", shape.PolicyRevision{Revision: p.Revision}, 200, nil)
	r.Eventually("the policy's copy", func() bool {
		var jobs shape.Page[shape.Job]
		r.Do("GET", "/jobs?state=completed", nil, 200, &jobs)
		return len(jobs.Items) > 0
	})
	r.intact(to, pack)

	rule.Select.Paths = append(rule.Select.Paths, "one/more")
	r.Do("PUT", path, shape.ArchivePolicyChange{Rule: rule}, 422, nil)
}
