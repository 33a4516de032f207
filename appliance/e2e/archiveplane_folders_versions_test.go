package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/daemonhost"
	"signalbox/transport/api/shape"
)

func TestVersionsComeBack(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("photos", 20)
	r.keeps(refreshing)
	r.plans("photos met")
	first, had := shape.At(r.clock.Now()), listing(t, r.from.at("photos"))
	r.atOnce(func() {
		r.from.put("photos/00.jpg", "edited")
		r.from.put("photos/new [1].jpg", "new")
		must(t, os.Remove(r.from.at("photos/01.jpg")))
	})
	r.plans("photos met")
	if v := r.versions("photos"); v.Total != 2 || v.Items[0].Deleted || !v.Items[1].Deleted {
		t.Fatalf("versions: %+v", v)
	}
	r.Do("POST", keepPolicy+"/disable", map[string]any{}, 200, nil)

	into := r.restore(shape.NewRestore{Path: "photos", AsOf: first, Beside: true})
	sameListing(t, listing(t, r.from.at(into+"/photos")), had)
	must(t, os.RemoveAll(r.from.at(into)))
	if n := r.Count(`SELECT count(*) FROM audit_log WHERE action = 'route.create'`); n != 2 {
		t.Errorf("%d routes are audited", n)
	}
	r.restore(shape.NewRestore{Path: "photos/01.jpg"})
	r.has(r.from, "photos/01.jpg", had["01.jpg"])
	r.from.put("photos/new [1].jpg", "not saved yet")
	r.restore(shape.NewRestore{Path: "photos/new [1].jpg"})
	r.has(r.from, "photos/new [1].jpg", "new")
	if kept := fmt.Sprint(trash(t, r.from.machine)); !strings.Contains(kept, "not saved yet") {
		t.Errorf("the restore has overwritten an edit; the trash has %s", kept)
	}
	r.restore(shape.NewRestore{Path: "photos", AsOf: first})
	r.has(r.from, "photos/00.jpg", had["00.jpg"])
	r.has(r.from, "photos/new [1].jpg", "new")
	r.restore(shape.NewRestore{Path: "photos", AsOf: first, Delete: true})
	sameListing(t, listing(t, r.from.at("photos")), had)
}

func TestVersionsExpireOnlyAsThePolicySays(t *testing.T) {
	const day = 24 * time.Hour
	r := newSharedFolderRig(t)
	r.from.fill("photos", 20)
	keeping := func(versions, deleted time.Duration) {
		r.keeps(func(rule *shape.PolicyRule) {
			rule.Refresh, rule.KeepVersionsSeconds, rule.KeepDeletedSeconds = true, int64(versions.Seconds()), int64(deleted.Seconds())
		})
		r.plans("photos met")
	}
	expireTo := func(n int) {
		t.Helper()
		r.Eventually(fmt.Sprint(n, " versions"), func() bool {
			r.later(day)
			r.plans("photos met")
			r.anHourPasses()
			return r.versions("photos").Total == n
		})
	}
	keeping(2*day, 0)
	r.atOnce(func() {
		r.from.put("photos/00.jpg", "edited")
		must(t, os.Remove(r.from.at("photos/01.jpg")))
	})
	r.plans("photos met")

	had := listing(t, r.from.at("photos"))
	r.atOnce(func() {
		for name := range had {
			r.from.put("photos/"+name, "encrypted")
		}
	})
	r.plans("is held")
	for range 4 {
		r.later(day)
		r.plans("is held")
		r.anHourPasses()
	}
	if n := r.versions("photos").Total; n != 2 {
		t.Errorf("%d versions are left while a refresh is held", n)
	}
	r.restore(shape.NewRestore{Path: "photos"})
	sameListing(t, listing(t, r.from.at("photos")), had)
	expireTo(1 + len(had)) // the restore has kept what it replaced, at the source
	keeping(2*day, 3*day)
	expireTo(len(had))
}

func TestASourceIsRestoredAfterItsDiskDied(t *testing.T) {
	r := newFolderRig(t)
	for _, name := range []string{"music", "photos", "papers", "old"} {
		r.from.fill(name, 3)
	}
	r.keeps(refreshing)
	r.plans("music met", "old met", "papers met", "photos met")
	must(t, os.RemoveAll(r.from.at("old")))
	r.to.put("photos/.DS_Store", "view")
	r.plans("old met: deleted", "music met", "papers met", "photos met")
	r.shows("music safe", "old kept", "papers safe", "photos safe")
	want := listing(t, r.from.at(""))

	r.from.Stop()
	must(t, os.RemoveAll(r.from.at("")))
	must(t, os.Mkdir(r.from.at(""), 0o755))
	r.from.Start()
	r.Do("POST", keepPolicy+"/restore", map[string]any{}, 409, nil)
	r.from.Stop()
	_, err := daemonhost.Accept(r.from.Config, "from-content", true)
	must(t, err)
	r.from.Start()

	var plan shape.SourceRestore
	r.Do("POST", keepPolicy+"/restore", map[string]any{}, 200, &plan)
	r.plans("music unmet", "papers unmet", "photos unmet", "old met")
	if len(plan.Batches) != 1 || len(plan.Batches[0].Resources) != 3 || len(plan.Unavailable) > 0 {
		t.Fatalf("%+v", plan)
	}
	var b shape.Batch
	r.Do("POST", "/batches?wait=60", map[string]any{"operation": "transfer", "source": r.to.ID, "target": r.from.ID,
		"select": map[string]any{"names": plan.Batches[0].Resources}, "policies": map[string]any{"keep_free_bytes": 1}}, 202, &b)
	r.Eventually("the batch to start", func() bool {
		status, _ := r.Admin("POST", "/batches/"+b.ID+"/start", map[string]any{})
		return status == 200
	})
	r.plans("old met", "music met", "papers met", "photos met")
	want["photos/.DS_Store"] = "view"
	sameListing(t, listing(t, r.from.at("")), want)

	r.from.put("music/00.jpg", "edited on the new disk")
	r.plans("old met", "music met", "papers met", "photos met")
	r.has(r.to, "music/00.jpg", "edited on the new disk")
}

func TestVersionsAreListedWhileTheCopyIsHashed(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("photos", 5)
	r.keeps(refreshing)
	r.plans("photos met")
	r.from.put("photos/00.jpg", "edited")
	r.plans("photos met")
	r.rest()

	hashed := make(chan struct{})
	defer close(hashed)
	r.to.beforeFiles(func(_ string, op beneath.Op, name string) error {
		if op == beneath.OpRead && name == "photos/thumbnail" {
			<-hashed
		}
		return nil
	})
	r.to.put("photos/thumbnail", "made by the NAS")
	r.copiesNow(r.to.machine)
	if n := r.versions("photos").Total; n != 1 {
		t.Errorf("%d versions, want 1", n)
	}
	r.Do("POST", "/archive/restores", shape.NewRestore{Path: "photos", From: shape.UUID(r.to.ID.String())}, 202, nil)
}
