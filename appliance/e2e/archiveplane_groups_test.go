package e2e

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	torrents "signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// crossSeeds is a group at a client: "pack" has the label "done", "twin" is another torrent of the same paths, and "linked" has hard
// links to two of the files, in another order and beside a file of its own.
type crossSeeds struct {
	*clientRig
	from, to *holder
	hash     map[string]string
	files    map[string]string // all of them, by path
	sent     int               // bytes, by jobs between other holders
}

const groupBytes, ownBytes = 140_001, 500

var groupMembers = []string{"pack", "twin", "linked"}

func seedGroup(r *clientRig, from, to *holder) *crossSeeds {
	r.t.Helper()
	r.startAll()
	r.between(from, to)
	p := r.seed(from, "pack", torrenttest.V1, clienttest.Torrent{Settings: torrents.Settings{Labels: []string{"done"}}})
	g := &crossSeeds{clientRig: r, from: from, to: to, hash: map[string]string{"pack": p.hash}}
	own := torrenttest.Entry{Path: "1.nfo", Data: torrenttest.Bytes(4, ownBytes)}
	torrenttest.Lay(r.t, from.Path("content", "linked"), []torrenttest.Entry{own})
	r.must(os.Link(from.Path("content", "pack/c"), from.Path("content", "linked/2")))
	r.must(os.Link(from.Path("content", "pack/a ä.mkv"), from.Path("content", "linked/3")))
	for name, raw := range map[string][]byte{
		"twin": clienttest.Untracked(torrenttest.Options{Version: torrenttest.V1, Name: "pack", PieceBytes: 32 << 10}, p.entries),
		"linked": clienttest.Untracked(torrenttest.Options{Version: torrenttest.V1, Name: "linked"},
			[]torrenttest.Entry{own, {Path: "2", Data: p.entries[2].Data}, {Path: "3", Data: p.entries[0].Data}}),
	} {
		meta, err := torrent.Parse(raw)
		r.must(err)
		g.hash[name] = meta.V1Hex()
		from.program.Seed(r.t, raw, clienttest.Torrent{})
	}
	g.files = listing(r.t, from.Path("content", ""))
	return g
}

func mockedGroup(t *testing.T, target string) *crossSeeds {
	r := newClientRig(t)
	return seedGroup(r, r.mocked("from", "qbittorrent 5.0.4"), r.mocked("to", target))
}

func (g *crossSeeds) request(member string, move bool) map[string]any {
	return map[string]any{"operation": "transfer", "source": map[string]any{"daemon": g.from.ID, "resource": "torrent:" + g.hash[member]},
		"target": map[string]any{"daemon": g.to.ID}, "route": g.route, "evict_after": move,
		"policies": map[string]any{"keep_free_bytes": 1, "stage_methods": []string{"copy_sparse"}, "trash_retention_seconds": 3600}}
}

// eviction previews the eviction of a member that a job has copied.
func (g *crossSeeds) eviction(member, parent string, retention int) archivePreview {
	return g.preview(map[string]any{"operation": "evict", "source": map[string]any{"daemon": g.from.ID, "resource": "torrent:" + g.hash[member]},
		"target": map[string]any{"daemon": g.to.ID}, "parent_job": parent, "policies": map[string]any{"trash_retention_seconds": retention}})
}

func (g *crossSeeds) copy(member string) string {
	g.t.Helper()
	id := g.await(g.startJob(g.preview(g.request(member, false))).ID, "completed").ID
	g.rest()
	return id
}

// seeds asks the client itself which members it seeds, and compares their bytes.
func (g *crossSeeds) seeds(h *holder, members ...string) {
	g.t.Helper()
	want := map[string]string{}
	for _, name := range groupMembers {
		seeded := slices.Contains(members, name)
		for path, data := range g.files {
			if seeded && strings.HasPrefix(path, "linked/") == (name == "linked") {
				want[path] = data
			}
		}
		if h.program == nil {
			continue
		}
		if seeded {
			h.program.Await(g.t, g.hash[name], func(t torrents.Torrent) bool { return t.Complete && t.Activity == torrents.Running })
		} else if _, there := h.program.Torrent(g.t, g.hash[name]); there {
			g.t.Errorf("the client of %s has %s", h.Name, name)
		}
	}
	sameListing(g.t, listing(g.t, h.Path("content", "")), want)
}

// arrivedOnce checks that the whole group is at the target, and that its bytes were sent and are stored once.
func (g *crossSeeds) arrivedOnce() {
	g.t.Helper()
	g.seeds(g.to, groupMembers...)
	for link, name := range map[string]string{"linked/2": "pack/c", "linked/3": "pack/a ä.mkv"} {
		if inode(g.t, g.to.Path("content", link)) != inode(g.t, g.to.Path("content", name)) {
			g.t.Errorf("%s and %s are stored twice", link, name)
		}
	}
	var jobs struct{ Items []archiveJob }
	g.Do("GET", "/jobs?state=completed", nil, 200, &jobs)
	sent := -g.sent
	for _, j := range jobs.Items {
		j = g.job(j.ID)
		_, e := j.step("stage")
		n := 0
		_, _ = fmt.Sscan(fmt.Sprint(e["payload_logical_bytes"]), &n) // absent for 0
		sent += n
	}
	if sent != groupBytes+ownBytes {
		g.t.Errorf("%d bytes were sent, want %d", sent, groupBytes+ownBytes)
	}
}

// awaitTrashed waits for the evictions of the whole group, and returns them. A POST to retry ends the pause of an item that was put off.
func (g *crossSeeds) awaitTrashed(retry string) (ids []string) {
	g.t.Helper()
	g.Eventually("three evictions", func() bool {
		if why := g.Text(`SELECT coalesce(max(detail), '') FROM archive_batch_items WHERE state = 'failed' AND operation = 1`); why != "" {
			g.t.Fatal(why)
		}
		if g.Count(`SELECT count(*) FROM archive_batch_items WHERE state = 'queued' AND retry_at NOTNULL AND holder_id ISNULL`) > 0 {
			g.Admin("POST", retry, map[string]any{})
		}
		var jobs struct{ Items []archiveJob }
		g.Do("GET", "/jobs", nil, 200, &jobs)
		ids = nil
		for _, j := range jobs.Items {
			switch {
			case j.State == "failed":
				g.t.Fatalf("a job has failed: %s", g.story(j.ID))
			case j.Waiting != nil && j.Waiting.Reason == "retention":
				ids = append(ids, j.ID)
			case j.Waiting != nil:
				g.clock.By(5 * time.Second)
			}
		}
		return len(ids) == len(groupMembers)
	})
	return ids
}

// moveByBatch chooses one member, and expects the batch to move all.
func (g *crossSeeds) moveByBatch() {
	g.t.Helper()
	var b struct {
		ID, State string
		Preview   struct {
			Carried   int `json:"carried_bytes"`
			Conflicts []any
		}
	}
	g.Do("POST", "/batches", map[string]any{"operation": "move", "source": g.from.ID, "target": g.to.ID,
		"select":   map[string]any{"labels": []string{"done"}},
		"policies": map[string]any{"keep_free_bytes": 1, "trash_retention_seconds": 3600}}, 202, &b)
	g.Eventually("the preview of the batch", func() bool {
		g.Do("GET", "/batches/"+b.ID, nil, 200, &b)
		return b.State != "previewing"
	})
	if b.Preview.Carried != groupBytes+ownBytes || len(b.Preview.Conflicts) > 0 {
		g.t.Fatalf("preview: %+v", b)
	}
	g.Do("POST", "/batches/"+b.ID+"/start", map[string]any{}, 200, nil)
	evictions := g.awaitTrashed("/batches/" + b.ID + "/resume")
	g.arrivedOnce()
	g.seeds(g.from)
	if g.Count(`SELECT count(*) FROM archive_jobs e, archive_jobs c WHERE e.operation = 3 AND c.operation = 1
		AND e.source_daemon_no = c.source_daemon_no AND e.started_at < c.ended_at`) > 0 {
		g.t.Error("a member was evicted before all had arrived")
	}
	g.clock.By(61 * time.Minute)
	g.from.clock.By(g.clock.Now().Sub(g.from.clock.Now()))
	for _, id := range evictions {
		g.hurry(id, "completed")
	}
	if left := trash(g.t, g.from.machine); len(left) > 0 {
		g.t.Errorf("left in the trash: %v", slices.Collect(maps.Keys(left)))
	}
}

func TestBatchMovesAWholeGroup(t *testing.T) {
	t.Parallel()
	r := newClientRig(t)
	client, directory, last := r.mocked("from", "qbittorrent 5.0.4"), r.holder("dir", nil), r.mocked("to", "transmission 4.0.6")
	g := seedGroup(r, client, directory)
	g.moveByBatch()
	g.from, g.to, g.sent = directory, last, groupBytes+ownBytes
	g.between(directory, last)
	g.moveByBatch()
}

func TestBatchKeepsAGroupOfWhichAMemberFails(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	g := mockedGroup(t, "qbittorrent 5.0.4")
	var b struct{ ID, State string }
	awaitLeaving := func(state string) {
		g.Eventually("the batch to leave "+state, func() bool {
			g.Admin("POST", "/batches/"+b.ID+"/resume", map[string]any{})
			g.Do("GET", "/batches/"+b.ID, nil, 200, &b)
			return b.State != state
		})
	}
	g.Do("POST", "/batches", map[string]any{"operation": "move", "source": g.from.ID, "target": g.to.ID,
		"select": map[string]any{"labels": []string{"done"}}, "policies": map[string]any{"keep_free_bytes": 1}}, 202, &b)
	awaitLeaving("previewing")
	g.to.Put("content", "linked/1.nfo", []byte("in the way"))
	g.Do("POST", "/batches/"+b.ID+"/start", map[string]any{}, 200, nil)
	awaitLeaving("started")
	g.seeds(g.from, groupMembers...)
	if n := g.Count(`SELECT count(*) FROM archive_batch_items WHERE detail LIKE '%not evicted: linked%could not be copied'`); n != 2 {
		t.Errorf("%d items say why their source stays", n)
	}
}

// TestGroupIsRememberedAfterAPurge moves the members one by one, each after the last has gone for good.
func TestGroupIsRememberedAfterAPurge(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	g := mockedGroup(t, "qbittorrent 5.0.4")
	first := g.preview(g.request("linked", true))
	g.warns(first, "shares files with 2 other torrents", true)
	if list, _ := first.Summary["group"].([]any); len(list) != 2 || !strings.Contains(fmt.Sprint(list), "shared_bytes:70000") {
		t.Errorf("group %v", list)
	}
	order := []string{"linked", "twin", "pack"}
	for i, member := range order {
		g.hurry(g.startJob(g.eviction(member, g.copy(member), 0)).ID, "completed")
		g.rest()
		g.seeds(g.from, order[i+1:]...)
	}
	g.arrivedOnce()
}

// TestGroupSurvivesCancelsAndKills interrupts the jobs of members where they touch each other's files, and restores in both orders.
func TestGroupSurvivesCancelsAndKills(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	g := mockedGroup(t, "transmission 4.0.6")
	killed := func(h *holder, point string, p archivePreview) string {
		t.Helper()
		var reached atomic.Bool
		h.on(point, func() { reached.Store(true) })
		h.crashAt(daemon.EffectDone, reached.Load)
		j := g.startJob(p)
		if err := h.Ended(); !errors.Is(err, errCrash) {
			t.Fatalf("%s: %v", point, err)
		}
		h.reset()
		h.Start()
		return j.ID
	}
	parents := map[string]string{"pack": g.copy("pack")}
	for _, member := range groupMembers[1:] {
		gate := g.to.hold("verify: read")
		j := g.startJob(g.preview(g.request(member, false)))
		gate.await()
		g.refused(g.preview(g.request("pack", true)), "busy")
		g.cancel(j.ID, gate)
		g.seeds(g.to, "pack")
	}
	for _, member := range groupMembers[1:] {
		parents[member] = g.await(killed(g.to, "materialize: effect", g.preview(g.request(member, false))), "completed").ID
		g.rest()
	}
	g.arrivedOnce()

	restore := func(id string) {
		t.Helper()
		g.Do("POST", "/jobs/"+id+"/restore", map[string]any{}, 200, nil)
		g.await(id, "cancelled")
	}
	evictAll := func(points ...string) (ids []string) {
		t.Helper()
		for i, member := range groupMembers {
			ids = append(ids, g.awaitWait(killed(g.from, points[i], g.eviction(member, parents[member], 3600)), "retention").ID)
			g.seeds(g.from, groupMembers[i+1:]...)
		}
		return ids
	}
	ids := evictAll("release: linked", "release: entry removed", "release: effect")
	for i, id := range ids { // first the one whose files stayed
		restore(id)
		g.seeds(g.from, groupMembers[:i+1]...)
	}
	g.rest()

	// The first one comes back although the member that took the files is purged.
	first := g.awaitWait(killed(g.from, "release: entry removed", g.eviction("pack", parents["pack"], 3600)), "retention").ID
	for _, member := range groupMembers[1:] {
		g.hurry(g.startJob(g.eviction(member, parents[member], 0)).ID, "completed")
	}
	g.seeds(g.from)
	restore(first)
	g.seeds(g.from, "pack")
}

// TestGroupKeepsItsLimits: a library's link still needs consent, and bytes that differ at the target are not linked.
func TestGroupKeepsItsLimits(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	g := mockedGroup(t, "qbittorrent 5.0.4")
	library := filepath.Join(filepath.Dir(g.from.Path("content", "")), "film")
	g.must(os.Link(g.from.Path("content", "pack/c"), library))
	g.refused(g.preview(g.request("twin", true)), "unsafe_state", "pack/c", "3 names")
	g.copy("pack")
	g.must(os.WriteFile(g.to.Path("content", "pack/c"), torrenttest.Bytes(9, 30_000), 0o644))
	g.fails(g.await(g.startJob(g.preview(g.request("linked", false))).ID, "failed"), "stale_fingerprint", "pack/c", "differs")
}

// TestLinkingKeepsMembersVerified: a new hard link moves the ctime of a file, which would otherwise cost a second reading.
func TestLinkingKeepsMembersVerified(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	linkingKeepsMembersVerified(t, mockedGroup(t, "qbittorrent 5.0.4"))
}

func linkingKeepsMembersVerified(t *testing.T, g *crossSeeds) {
	for _, member := range groupMembers {
		g.copy(member)
	}
	page := g.copiesNow(g.from.machine, g.to.machine)
	read := 0
	for _, c := range page.Items {
		for _, x := range c.Copies {
			if !x.Claimed && x.SinceRead == nil && (x.ReadAt != nil || x.Daemon == g.from.Name) {
				read++
			}
		}
	}
	if read != 2*len(groupMembers) {
		t.Errorf("%d copies count as verified: %+v", read, page.Items)
	}
}

// TestPolicyTakesGroupsOnceConfirmed starts with a policy as an upgrade leaves it that was enabled before there were groups.
func TestPolicyTakesGroupsOnceConfirmed(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	g := mockedGroup(t, "transmission 4.0.6")
	const path = "/archive/policies/keep"
	g.Do("POST", "/archive/policies", map[string]any{"name": "keep", "rule": map[string]any{"source": g.from.ID, "copies": 1, "keep_free_bytes": 1,
		"select": map[string]any{"labels": []string{"done"}}, "on": []any{map[string]any{"daemon": g.to.ID}},
		"give_up": map[string]any{"retention_seconds": 3600}}}, 201, nil)
	g.restartWith(func() {
		g.Write(`UPDATE archive_policies SET enabled = 1, rule = json_set(rule, '$.review_evictions', json('true'))`)
		g.Write(`UPDATE archive_batches SET started_by = created_by`)
	})
	g.Eventually("the old policy to ask for confirmation", func() bool {
		_, plan := g.Admin("GET", path+"/plan", nil)
		return strings.Count(string(plan), "signalbox policies enable keep") >= len(groupMembers)
	})
	g.seeds(g.from, groupMembers...)

	g.Do("POST", path+"/enable", map[string]any{"revision": 1}, 200, nil)
	g.Do("POST", path+"/retry", map[string]any{}, 200, nil) // or it would pause after the refusal
	g.awaitTrashed(path + "/retry")
	g.arrivedOnce()
	g.seeds(g.from)
	if n := g.Count(`SELECT count(*) FROM archive_jobs e, archive_jobs c WHERE e.operation = 3 AND c.operation = 1 AND e.job_no < c.job_no`); n > 0 {
		t.Error("a member was evicted before all had arrived")
	}
}
