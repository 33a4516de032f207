package e2e

import (
	"os"
	"strings"
	"testing"
	"time"

	"signalbox/transport/api/shape"
)

// retag gives a file other bytes of the same length under its old mtime.
func (h *holder) retag(t *testing.T, name string) {
	t.Helper()
	was, err := os.Stat(h.at(name))
	must(t, err)
	h.put(name, strings.Repeat("x", int(was.Size())))
	must(t, os.Chtimes(h.at(name), time.Time{}, was.ModTime()))
}

func TestCorruptBytesAreNoVersion(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("photos", 20)
	r.keeps(refreshing)
	r.plans("photos met")
	first, had := shape.At(r.clock.Now()), listing(t, r.from.at("photos"))
	r.atOnce(func() {
		r.to.retag(t, "photos/00.jpg")
		r.to.retag(t, "photos/01.jpg")
		r.from.put("photos/01.jpg", "edited")
	})
	r.Eventually("the refresh", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		return r.versions("photos").Total > 0
	})
	r.plans("photos met")
	if v := r.versions("photos"); v.Total != 1 {
		t.Errorf("versions: %+v", v)
	}
	r.from.put("photos/02.jpg", "edited")
	r.plans("photos met")
	r.restore(shape.RestoreRequest{Path: "photos", AsOf: first})
	had["01.jpg"] = "edited" // its version of that time is damaged
	sameListing(t, listing(t, r.from.at("photos")), had)
}

func TestARestoreBesideIsNeitherCopiedNorMissed(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("photos", 20)
	r.keeps(refreshing)
	r.plans("photos met")
	first := shape.At(r.clock.Now())
	r.from.put("photos/00.jpg", "edited")
	r.plans("photos met")
	into := r.restore(shape.RestoreRequest{Path: "photos", AsOf: first, Beside: true})
	r.shows("photos safe", "photos single")
	r.plans("photos met")
	must(t, os.RemoveAll(r.from.at(into)))
	r.shows("photos safe")
	r.plans("photos met")
	r.has(r.to, into+"/photos/00.jpg", "")
	r.quiet()
}

func TestASourceStaysASourceAfterARestore(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("photos", 20)
	r.keeps(refreshing)
	r.plans("photos met")
	r.from.put("photos/00.jpg", "edited")
	r.plans("photos met")
	r.restore(shape.RestoreRequest{Path: "photos/00.jpg"})
	r.plans("photos met")
	must(t, os.Remove(r.from.at("photos/01.jpg")))
	r.Eventually("the deletion to reach the copy", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		return r.versions("photos/01.jpg").Total == 1
	})
	r.plans("photos met")
	r.shows("photos safe")
	r.quiet()
}

func TestARotatedLogCanBeApprovedWhileItGrows(t *testing.T) {
	r := newFolderRig(t)
	r.from.put("logs/app.log", strings.Repeat("line\n", 1000))
	r.keeps(refreshing)
	r.plans("logs met")
	r.from.put("logs/app.log", "line\n")
	r.plans("logs unmet: the refresh of the copy at to is held")
	var plan shape.PolicyPlan
	r.Do("POST", keepPolicy+"/dry-run", nil, 200, &plan)
	r.atOnce(func() {
		r.Do("POST", keepPolicy+"/approve", map[string]any{"previews": []string{plan.Items[0].Held[0].PreviewID}}, 200, nil)
		r.from.put("logs/app.log", "line\nline\n")
	})
	r.plans("logs met")
	r.has(r.to, "logs/app.log", "line\nline\n")
}

func TestACopyThatVanishesBeforeItsFirstListingIsMissed(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("photos", 3)
	r.to.once("commit: checked", func() {
		if err := os.RemoveAll(r.to.at("photos")); err != nil {
			t.Error(err)
		}
	})
	r.keeps(refreshing)
	r.Eventually("the alert", func() bool { return r.Metric("signalbox_archive_missing_copies") == 1 })
	key := r.settles("photos single to:gone!", r.nas, r.vault).Items[0].Key
	r.Do("POST", keepPolicy+"/disable", map[string]any{}, 200, nil)
	r.Do("POST", "/copies/"+key+"/dismiss", nil, 204, nil)
	r.settles("photos single", r.nas, r.vault)
}
