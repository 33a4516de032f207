package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	torrents "signalbox/appliance/archive/backend/client"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/api/shape"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

const keepPolicy = "/archive/policies/keep"

// keepTwo creates the policy that keeps two copies of what from has, or replaces its rule.
func (r *safeRig) keepTwo(change func(*shape.PolicyRule)) (plan shape.PolicyPlan) {
	r.t.Helper()
	rule := shape.PolicyRule{Source: shape.UUID(r.from.ID.String()), Copies: 2, KeepFreeBytes: 1, To: []shape.PolicyPlace{{Daemon: shape.UUID(r.to.ID.String())}}}
	rule.Select.All = true
	change(&rule)
	if r.Count(`SELECT count(*) FROM archive_policies`) == 0 {
		r.Do("POST", "/archive/policies", shape.NewArchivePolicy{Name: "keep", Rule: rule}, 201, nil)
	} else {
		r.Do("PUT", keepPolicy, shape.ArchivePolicyChange{Rule: rule, Confirm: true}, 200, nil)
	}
	r.Do("POST", keepPolicy+"/dry-run", nil, 200, &plan)
	return plan
}

func (r *safeRig) enable(plan shape.PolicyPlan) {
	r.t.Helper()
	r.Do("POST", keepPolicy+"/enable", shape.PolicyRevision{Revision: plan.Policy.Revision}, 200, nil)
}

// plans refreshes the inventories until the plan has one decision for each text, which holds that text.
func (r *safeRig) plans(want ...string) {
	r.t.Helper()
	last := ""
	r.Eventually(fmt.Sprintf("the plan %q", want), func() bool {
		var plan shape.PolicyPlan
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, &plan)
		var got []string
		for _, d := range plan.Items {
			got = append(got, d.Name+" "+d.Verdict+": "+d.Why)
		}
		if now := fmt.Sprint(got); now != last {
			last = now
			r.t.Log(now)
		}
		return slices.EqualFunc(got, want, strings.Contains)
	})
}

func (r *safeRig) hasVerdict(name, verdict string) (c shape.Content) {
	r.t.Helper()
	return r.content(name, verdict, func(c shape.Content) bool {
		r.copiesNow(r.from.machine, r.to.machine)
		return c.Verdict == verdict
	})
}

func TestPolicyKeepsASelection(t *testing.T) {
	needs.WholeSuite(t)
	for name, kind := range map[string]holding{"client": inClients, "directory": toADirectory} {
		t.Run(name, func(t *testing.T) { policyKeepsASelection(t, kind) })
	}
}

// policyKeepsASelection also has the policy wait for a download, evict no selection, and keep the copy of what the source drops.
func policyKeepsASelection(t *testing.T, kind holding) {
	needs.Time(t)
	t.Parallel()
	r := twoDisks(t, kind)
	p := r.seed(r.from, "pack", torrenttest.V1, clienttest.Torrent{Unwanted: []int{1}})
	coming := clienttest.Untracked(torrenttest.Options{Version: torrenttest.V1, Name: "coming"}, p.entries)
	about, err := r.from.program.Driver.About(t.Context())
	must(t, err)
	must(t, r.from.program.Driver.Add(t.Context(), torrents.Add{Metainfo: coming, Dir: about.DownloadDir, Reading: torrents.Checked}))
	const waits = "coming waiting: from has not finished downloading it"

	r.enable(r.keepTwo(func(rule *shape.PolicyRule) { rule.GiveUp = &shape.PolicyGiveUp{} }))
	r.plans(waits, "pack met: 2 copies of the selected files; the source stays: policies do not evict")
	r.intact(r.to, p)
	r.hasVerdict("coming", "downloading")
	c := r.hasVerdict("pack", "safe")
	if !c.Partial || c.Bytes != 70_000 {
		t.Errorf("content %+v", c)
	}
	r.Do("POST", "/copies/"+c.Key+"/scrub", map[string]any{}, 202, nil)
	r.content("pack", "scrubbed at both", func(c shape.Content) bool {
		return c.Verdict == "safe" && !slices.ContainsFunc(c.Copies, func(x shape.Copy) bool { return x.ReadAt == nil || x.ReadByJob != nil })
	})

	must(t, r.from.program.Driver.Remove(t.Context(), p.hash))
	r.plans(waits, "pack met: deleted or renamed at from; it stays at to")
	if n := r.Count(`SELECT count(*) FROM archive_jobs`); n != 1 {
		t.Errorf("%d jobs, want one transfer", n)
	}
}

func TestPolicySelectsByTracker(t *testing.T) { policySelectsByTracker(t, inClients) }

func policySelectsByTracker(t *testing.T, kind holding) {
	needs.Time(t)
	t.Parallel()
	tracker := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(tracker.Close)
	const passkey = "0123456789abcdef-passkey"
	announce := tracker.URL + "/" + passkey + "/announce"
	r := twoDisks(t, kind)
	r.secrets = append(r.secrets, passkey)
	r.seed(r.from, "untracked", torrenttest.V1, clienttest.Torrent{})
	for _, name := range []string{"film", "film-sample"} {
		entries := []torrenttest.Entry{{Path: "a", Data: noise(1, 1000)}, {Path: "b", Data: noise(2, 1000)}}
		torrenttest.Lay(t, r.from.Path("content", name), entries)
		r.from.program.Seed(t, torrenttest.Make(torrenttest.Options{Version: torrenttest.V1, Name: name, Private: true, Announce: announce}, entries), clienttest.Torrent{})
	}
	byTracker := func(rule *shape.PolicyRule) {
		rule.Select.ResourceFilter = shape.ResourceFilter{Trackers: []string{announce}, Exclude: []string{"*sample"}}
	}
	plan := r.keepTwo(byTracker)
	if len(plan.Items) != 1 || !strings.Contains(plan.Policy.Text, "(tracker 127.0.0.1, except *sample)") {
		t.Fatalf("dry run %+v", plan)
	}
	r.warns(r.copying("film", nil), "is private and seeds at daemon from, so it stays stopped", true)
	r.warns(r.copying("film", map[string]any{"activation": "start"}), "is private and would seed from both", true)
	r.warns(r.copying("film", map[string]any{"activation": "leave_stopped"}), "is private", false)
	r.warns(r.copying("untracked", nil), "is private", false)

	r.enable(plan)
	r.plans("film met: 2 copies")
	r.holds(r.from, torrentState{Name: "film", Labels: []string{}})
	r.holds(r.to, torrentState{Name: "film", Labels: []string{}, Stopped: true})
	var there shape.Page[shape.Resource]
	if r.Do("GET", "/daemons/"+r.to.ID.String()+"/resources", nil, 200, &there); len(there.Items) != 1 || fmt.Sprint(there.Items[0].Trackers) != "[127.0.0.1]" {
		t.Errorf("the stopped copy is listed as %+v", there.Items)
	}
}

func TestAnEditedFolderIsUnmetUntilItsPolicyRefreshes(t *testing.T) {
	needs.Time(t)
	r := newFolderRig(t)
	put := func(files map[string]string) {
		for name, text := range files {
			r.from.Put("content", "papers/"+name, []byte(text))
		}
	}
	holds := func(h *holder, files map[string]string) {
		t.Helper()
		there := listing(t, h.Path("content", "papers"))
		for name, text := range files {
			if there[name] != text {
				t.Errorf("%s at %s is %q, want %q", name, h.Name, there[name], text)
			}
		}
	}
	put(map[string]string{"cv": "first", "notes": "a file", "tax": "2025"})
	r.keeps(addingOnly)
	r.plans("papers met")

	must(t, os.Remove(r.from.Path("content", "papers/notes")))
	must(t, os.Mkdir(r.from.Path("content", "papers/empty"), 0o755))
	put(map[string]string{"cv": "second", "notes/a": "now a directory", "new/letter": "hello"})
	const behind = "papers unmet: 1 of 2 copies; the copy at to has other content in 2 files (papers/cv, papers/notes/a); to update it"
	r.plans(behind)
	holds(r.to, map[string]string{"cv": "first", "notes": "a file", "new/letter": "hello"})
	put(map[string]string{"cv": "the third"})
	r.plans(behind)

	r.keeps(refreshing)
	r.plans("met: copied")
	holds(r.to, map[string]string{"cv": "the third", "notes/a": "now a directory", "new/letter": "hello", "tax": "2025"})
}

func TestPolicyNamesAbsentCopies(t *testing.T) {
	needs.WholeSuite(t)
	for _, end := range []string{"dismiss", "forget"} {
		t.Run(end, func(t *testing.T) { policyNamesAbsentCopies(t, end) })
	}
}

func policyNamesAbsentCopies(t *testing.T, end string) {
	needs.Time(t)
	t.Parallel()
	r := twoDisks(t, inClients)
	p := r.seed(r.from, "pack", torrenttest.V1, clienttest.Torrent{})
	is := func(copies, plan string) shape.Content {
		t.Helper()
		page := r.settles(copies, r.from.machine, r.to.machine)
		r.plans(plan)
		return page.Items[0]
	}
	remove := func(h *holder) {
		must(t, h.program.Driver.Remove(t.Context(), p.hash))
		must(t, os.RemoveAll(h.Path("content", "pack")))
	}
	r.enable(r.keepTwo(func(*shape.PolicyRule) {}))
	is("pack safe", "pack met")

	for _, h := range []*holder{r.from, r.to} {
		was, _ := h.program.Torrent(t, p.hash)
		h.program.SetLocation(t, p.hash, was.Dir+"-other")
		outside := "at " + h.Name + " it lies outside the content roots"
		if c := is("pack single "+h.Name+":outside", "pack unmet: "+outside); !strings.Contains(c.Reason, outside) {
			t.Errorf("reason %q", c.Reason)
		}
		h.program.SetLocation(t, p.hash, was.Dir)
		r.plans("pack met")
	}
	r.neverAlarmed()

	remove(r.to)
	is("pack single to:gone!", "pack unmet: its files are gone from to: 1 of 2 copies; the copy at to is made again")
	must(t, os.Truncate(r.from.Path("content", "pack/c"), 10))
	is("pack incomplete from:lacking! to:gone!", "files are missing or resized at from: no copy is complete")
	remove(r.from)
	c := is("pack lost from:gone! to:gone!", "no copy is left")
	r.Eventually("the alert", func() bool { return r.Count(`SELECT unmet FROM archive_policies`) == 1 })
	if end == "forget" {
		r.Do("POST", keepPolicy+"/forget", map[string]any{}, 200, nil)
	} else {
		r.Do("POST", "/copies/"+c.Key+"/dismiss", nil, 204, nil)
	}
	r.Eventually("its end", func() bool { return r.Count(`SELECT unmet FROM archive_policies`) == 0 })
	r.plans()
}
