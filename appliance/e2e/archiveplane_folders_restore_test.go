package e2e

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/files/beneath"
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
	r.restore(shape.NewRestore{Path: "photos", AsOf: first})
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
	into := r.restore(shape.NewRestore{Path: "photos", AsOf: first, Beside: true})
	r.shows("photos safe", "photos single")
	r.plans("photos met")
	must(t, os.RemoveAll(r.from.at(into)))
	r.shows("photos safe")
	r.plans("photos met")
	r.has(r.to, into+"/photos/00.jpg", "")
	r.quiet()
}

func TestARestoreBesideBelongsToTheOwnerOfItsDirectory(t *testing.T) {
	needs.Root(t)
	r := newFolderRig(t)
	r.from.fill("photos", 3)
	r.keeps(refreshing)
	r.plans("photos met")
	must(t, os.Chown(r.from.at(""), 1234, 5678))
	st, err := os.Stat(r.from.at(r.restore(shape.NewRestore{Path: "photos/00.jpg", Beside: true})))
	must(t, err)
	if owner := st.Sys().(*syscall.Stat_t); owner.Uid != 1234 || owner.Gid != 5678 || st.Mode().Perm()&0o700 != 0o700 {
		t.Errorf("it has owner %d:%d and mode %s", owner.Uid, owner.Gid, st.Mode())
	}
}

func TestASourceStaysASourceAfterARestore(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("photos", 20)
	r.keeps(refreshing)
	r.plans("photos met")
	r.from.put("photos/00.jpg", "edited")
	r.plans("photos met")
	r.restore(shape.NewRestore{Path: "photos/00.jpg"})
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
	r.from.put("logs/app.log", strings.Repeat("line\n", 20_000))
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

// noApproval fails if a refresh was held.
func (r folderRig) noApproval() {
	r.t.Helper()
	if n := r.Count(`SELECT count(*) FROM archive_held_refreshes`); n > 0 {
		r.t.Errorf("%d refreshes are held", n)
	}
}

func TestSortingAnInboxAndRotatingALogLoseNothing(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("photos", 20)
	for _, name := range []string{"a", "b", "c"} {
		r.from.put("inbox/"+name, strings.Repeat(name, 1000))
	}
	r.from.put("logs/app.log", strings.Repeat("line\n", 1000))
	r.keeps(refreshing)
	r.plans("inbox met", "logs met", "photos met")
	r.atOnce(func() {
		for _, name := range []string{"a", "b", "c"} {
			r.rename(r.from, "inbox/"+name, "photos/"+name)
		}
		r.from.put("inbox/next", "card")
		r.rename(r.from, "logs/app.log", "logs/app.log.1")
		r.from.put("logs/app.log", "fresh")
	})
	r.plans("inbox met", "logs met", "photos met")
	r.shows("inbox safe", "logs safe", "photos safe")
	r.noApproval()
	r.quiet()
}

func TestRotInARenamedDirectoryIsHeld(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("photos", 20)
	good := strings.Repeat("raw", 10_000)
	r.from.put("photos/nye/a.raw", good)
	r.keeps(refreshing)
	r.plans("photos met")
	r.atOnce(func() {
		r.rename(r.from, "photos/nye", "photos/new year")
		r.from.retag(t, "photos/new year/a.raw")
	})
	r.plans(`photos unmet: the refresh of the copy at to is held: "photos/new year/a.raw" has the size and modification time that "photos/nye/a.raw" had`)
	r.has(r.to, "photos/nye/a.raw", good)
}

func TestARestoreTakesTheCopyThatWasUpdatedLast(t *testing.T) {
	r := newFolderRig(t)
	usb := r.holder("usb", nil)
	usb.Options.Dialer, usb.Config.Roots[0].Disk = mounting{mounting{usb.Options.Dialer}}, "usb"
	usb.Start()
	r.online(usb.machine)
	r.from.fill("photos", 20)
	r.keeps(func(rule *shape.PolicyRule) {
		rule.Refresh, rule.Copies = true, 3
		rule.To = append(rule.To, shape.PolicyPlace{Daemon: shape.UUID(usb.ID.String())})
	})
	r.plans("photos met")
	r.to.beforeFiles(func(_ string, op beneath.Op, name string) error {
		if op == beneath.OpMkdir && strings.Contains(name, "work") {
			return syscall.EACCES
		}
		return nil
	})
	r.atOnce(func() {
		r.from.put("photos/00.jpg", "edited")
		r.from.put("photos/new.jpg", "new")
	})
	r.Eventually("the other copy", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		return r.Count(`SELECT count(*) FROM archive_jobs WHERE request -> 'refresh' IS NOT NULL AND committed = 1 AND ended_at IS NOT NULL`) == 1
	})
	r.Do("POST", keepPolicy+"/disable", map[string]any{}, 200, nil)
	r.from.put("photos/00.jpg", "oops")
	must(t, os.Remove(r.from.at("photos/new.jpg")))
	r.restore(shape.NewRestore{Path: "photos/00.jpg"})
	r.restore(shape.NewRestore{Path: "photos/new.jpg"})
	r.has(r.from, "photos/00.jpg", "edited")
	r.has(r.from, "photos/new.jpg", "new")
	r.Do("POST", "/archive/restores", shape.NewRestore{Path: "photos/never.jpg"}, 404, nil)
}

func TestARestoreNeedsNoSpaceAtItsCopy(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("photos", 5)
	r.keeps(refreshing)
	r.plans("photos met")
	r.restore(shape.NewRestore{Path: "photos", Beside: true})
	if n := r.Count(`SELECT count(*) FROM archive_previews WHERE summary ->> 'stage_method' = 'COPY_SPARSE'`); n > 0 {
		t.Error("the files were copied into the outbox")
	}
	r.shows("photos safe")
}

func TestAHeldRefreshSilencesNoOtherTrouble(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("photos", 5)
	r.from.fill("papers", 5)
	r.keeps(refreshing)
	r.plans("papers met", "photos met")
	r.atOnce(func() {
		for _, name := range []string{"00.jpg", "01.jpg", "02.jpg", "03.jpg"} {
			r.from.put("photos/"+name, "encrypted")
		}
	})
	r.plans("photos unmet: the refresh of the copy at to is held", "papers met")
	const told = `SELECT count(*) FROM archive_policy_shortfalls WHERE verdict = 'unmet' AND kind <> 'held'`
	r.Eventually("the policy to be unmet", func() bool { return r.Count(`SELECT count(*) FROM archive_policies WHERE unmet > 0`) == 1 })
	if r.Count(told) > 0 {
		t.Fatal("the hold was reported twice")
	}
	must(t, syscall.Mkfifo(r.to.at("papers/new"), 0o600))
	r.from.put("papers/new", "its name is taken")
	r.Eventually("the message about the other folder", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		return r.Count(told) == 1
	})
}

func TestAnUnmetPolicyReportsFurtherContent(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("photos", 5)
	r.from.fill("papers", 5)
	r.keeps(func(*shape.PolicyRule) {})
	r.plans("papers met", "photos met")
	hook := newHook(t)
	var channel struct{ ID string }
	r.Do("POST", "/projects/default/notifications/channels",
		map[string]any{"name": "ops", "kind": "webhook", "settings": map[string]any{"url": hook.URL}}, 201, &channel)
	r.Do("POST", "/projects/default/notifications/rules",
		map[string]any{"name": "trouble", "trigger": "system_trouble", "channels": []string{channel.ID}}, 201, nil)
	reports := func() (n int) {
		for _, message := range hook.accepted() {
			if strings.Contains(fmt.Sprint(message), "is blocked") {
				n++
			}
		}
		return n
	}

	r.from.put("photos/00.jpg", "an edit, which this policy may not copy")
	r.plans("photos unmet", "papers met")
	r.Eventually("the first report", func() bool { return reports() == 1 })
	r.later(25 * time.Hour)
	r.plans("photos unmet", "papers met")
	if reports() != 1 {
		t.Fatal("the same folder was reported again")
	}
	r.from.put("papers/00.jpg", "another")
	r.plans("papers unmet", "photos unmet")
	r.Eventually("the second report", func() bool { return reports() == 2 })
}

func TestARestoreEndsTheFailuresOfTheEmptySource(t *testing.T) {
	r := newFolderRig(t)
	usb := r.holder("usb", nil)
	usb.Options.Dialer, usb.Config.Roots[0].Disk = mounting{mounting{usb.Options.Dialer}}, "usb"
	usb.Start()
	r.online(usb.machine)
	r.from.fill("photos", 5)
	r.keeps(func(rule *shape.PolicyRule) {
		rule.Refresh, rule.Copies = true, 3
		rule.To = append(rule.To, shape.PolicyPlace{Daemon: shape.UUID(usb.ID.String())})
	})
	r.plans("photos met")
	items := func(state string) func() bool {
		return func() bool { return r.Count(`SELECT count(*) FROM archive_batch_items WHERE state = '`+state+`'`) > 0 }
	}
	r.atOnce(func() {
		must(t, os.Remove(usb.at("photos/00.jpg")))
		r.Do("POST", keepPolicy+"/retry", map[string]any{}, 200, nil)
		r.plans("the copy at usb lacks")
		r.Eventually("the refresh to be queued", items("queued"))
		must(t, os.RemoveAll(r.from.at("photos")))
	})
	r.Eventually("the refresh to end", func() bool { return !items("queued")() })
	var plan shape.SourceRestore
	r.Do("POST", keepPolicy+"/restore", map[string]any{}, 200, &plan)
	r.restore(shape.NewRestore{Path: "photos", From: shape.UUID(r.to.ID.String())})
	r.plans("photos met")

	must(t, os.Remove(usb.at("photos/00.jpg")))
	must(t, os.RemoveAll(r.from.at("photos")))
	r.Do("POST", keepPolicy+"/restore", map[string]any{}, 200, nil)
	r.to.Stop()
	usb.Stop()
	r.holders = []*holder{r.from}
	r.later(time.Hour)
	r.Do("POST", keepPolicy+"/restore", map[string]any{}, 200, &plan)
	if fmt.Sprint(plan.Unavailable) != "[photos]" {
		t.Errorf("unavailable: %q", plan.Unavailable)
	}
}
