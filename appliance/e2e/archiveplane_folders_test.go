package e2e

import (
	"fmt"
	"os"
	"syscall"
	"testing"
	"time"

	"signalbox/transport/api/shape"
)

func TestACopyWithStrayFilesCounts(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("photos", 5)
	r.from.put("#recycle/x", "old")
	for _, h := range r.holders {
		h.put(".DS_Store", h.Name)
		h.put("@eaDir/"+h.Name, h.Name)
	}
	r.keeps(refreshing)
	r.plans("photos met")
	r.atOnce(func() {
		r.to.put("photos/@eaDir/00.jpg/thumb.jpg", "small")
		r.to.put("photos/notes.txt", "somebody else's")
		r.from.put("photos/.DS_Store", "view")
	})
	r.plans("photos met: 2 copies; only at to: 1 file (photos/notes.txt)")
	r.shows("photos safe")

	must(t, os.Remove(r.from.at("photos/01.jpg")))
	r.Eventually("the deletion to reach the copy", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		return r.versions("photos").Total == 1
	})
	r.plans("photos met")
	r.shows("photos safe")
	r.has(r.to, "photos/notes.txt", "somebody else's")
	r.has(r.to, "photos/@eaDir/00.jpg/thumb.jpg", "small")
	r.has(r.to, "photos/.DS_Store", "")
	r.quiet()
}

func TestAStrayFileHoldsNoPurge(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("films", 3)
	r.keeps(func(rule *shape.PolicyRule) {
		rule.Copies, rule.GiveUp = 1, &shape.PolicyGiveUp{RetentionSeconds: new(int64(3600))}
	})
	r.Eventually("the eviction", func() bool { return len(trash(t, r.from.machine)) == 3 })
	r.to.put("films/.DS_Store", "view")
	r.to.put("films/notes.txt", "somebody else's")
	r.plans("films met")
	r.later(2 * time.Hour)
	r.Eventually("the purge", func() bool { return len(trash(t, r.from.machine)) == 0 })
	r.plans("films met")
	r.quiet()
}

func TestTheRestIsCopiedAndExceptionsAreNamed(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("project", 3)
	r.from.put("project/build/out.o", "built")
	r.from.put("only litter/.DS_Store", "view")
	must(t, syscall.Mkfifo(r.from.at("project/pipe"), 0o600))
	must(t, os.Mkdir(r.from.at("empty"), 0o755))
	must(t, os.Mkdir(r.from.at("lost+found"), 0o700))
	must(t, os.Symlink("project", r.from.at("link")))
	r.keeps(func(rule *shape.PolicyRule) { rule.Ignore = &[]string{".DS_Store", "/build/"} })
	r.plans("empty met: nothing to copy", "link met: not copied", "only litter met: nothing to copy",
		"project met: 2 copies; not copied: 1 file (project/pipe: ")
	if _, err := os.Lstat(r.to.at("project/build")); err == nil {
		t.Error("the ignored directory was copied")
	}
	r.quiet()

	r.keeps(func(rule *shape.PolicyRule) {
		rule.Copies, rule.GiveUp = 1, &shape.PolicyGiveUp{RetentionSeconds: new(int64(0))}
	})
	r.plans("empty met", "link met", "only litter met", "project met: nothing to copy: not copied: 1 file", "project met: 1 copy")
	r.has(r.from, "project/00.jpg", "")
	r.has(r.from, "project/build/out.o", "built")
	if _, err := os.Lstat(r.from.at("project/pipe")); err != nil {
		t.Errorf("what was not copied is gone: %v", err)
	}
}

func TestAGrowingLogStopsNoFolder(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("app", 20)
	log, err := os.Create(r.from.at("app/log"))
	must(t, err)
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for tick := time.Tick(time.Millisecond); ; {
			select {
			case <-tick:
				_, _ = log.WriteString("one more line\n")
			case <-stop:
				return
			}
		}
	}()
	defer func() {
		close(stop)
		<-stopped
		must(t, log.Close())
	}()
	r.keeps(refreshing)
	for _, name := range []string{"first", "second"} {
		r.from.put("app/"+name, name)
		r.Eventually("the "+name+" copy", func() bool {
			r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
			_, err := os.Lstat(r.to.at("app/" + name))
			return err == nil
		})
	}
	r.has(r.to, "app/19.jpg", "the picture app19")
	r.quiet()
}

func TestRenamesAndMovesSendNothing(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("inbox/day", 10)
	r.from.fill("inbox/rest", 2)
	r.from.fill("holiday", 10)
	r.keeps(refreshing)
	r.plans("holiday met", "inbox met")
	was := inode(t, r.to.at("holiday/03.jpg"))

	r.atOnce(func() { r.rename(r.from, "holiday", "summer") })
	r.plans("inbox met", "summer met")
	r.shows("inbox safe", "summer safe")
	if inode(t, r.to.at("summer/03.jpg")) != was {
		t.Error("the renamed folder was copied again")
	}
	for _, move := range [][2]string{{"inbox/day", "inbox/monday"}, {"inbox/monday", "summer/monday"}} {
		r.atOnce(func() { r.rename(r.from, move[0], move[1]) })
		r.plans("inbox met", "summer met")
		sameListing(t, listing(t, r.to.at("")), listing(t, r.from.at("")))
	}
	if reused := r.jobsThatReused(10); reused != 2 {
		t.Errorf("%d of both moves sent nothing; the last job says %s", reused, r.lastSent())
	}
	r.quiet()
}

func TestAFolderDeletedAtTheSourceIsKept(t *testing.T) {
	r := newFolderRig(t)
	for _, name := range []string{"a", "b", "c", "d"} {
		r.from.fill(name, 2)
	}
	r.keeps(refreshing)
	r.plans("a met", "b met", "c met", "d met")
	r.to.put("b/.DS_Store", "view")
	r.shows("a safe", "b safe", "c safe", "d safe")
	r.plans("a met", "b met", "c met", "d met")
	for _, name := range []string{"a", "b"} {
		must(t, os.RemoveAll(r.from.at(name)))
	}
	r.plans("a met: deleted or renamed at from; it stays at to", "b met: deleted", "c met", "d met")
	r.shows("a kept", "b kept", "c safe", "d safe")
	r.quiet()
}

func TestACopySeededByRsyncIsAdopted(t *testing.T) {
	r := newFolderRig(t)
	for _, h := range r.holders {
		h.fill("agrees", 5)
		h.fill("differs", 5)
	}
	r.to.put("agrees/older.jpg", "deleted before rsync ran last")
	r.to.put("differs/00.jpg", "another picture")
	r.from.put("agrees/new.jpg", "new")
	r.from.put("stranger/a", "mine")
	r.to.put("stranger/b", "theirs")
	r.keeps(refreshing)
	r.plans("differs unmet: the refresh of the copy at to is held: it would replace 1 file (differs/00.jpg) that did not come from this source",
		"stranger unmet: the refresh of the copy at to is held: a folder of that name is there already",
		"agrees met: 2 copies; only at to: 1 file (agrees/older.jpg)")
	r.has(r.to, "differs/00.jpg", "another picture")
	r.has(r.to, "stranger/a", "")

	var plan shape.PolicyPlan
	r.Do("GET", keepPolicy+"/plan", nil, 200, &plan)
	r.Do("POST", keepPolicy+"/approve", map[string]any{"previews": []string{plan.Items[0].Held[0].PreviewID, plan.Items[1].Held[0].PreviewID}}, 200, nil)
	r.from.put("agrees/00.jpg", "edited")
	r.plans("agrees met", "differs met", "stranger met")
	r.has(r.to, "agrees/00.jpg", "edited")
	r.has(r.to, "agrees/older.jpg", "deleted before rsync ran last")
	r.has(r.to, "stranger/b", "theirs")
	if n := r.versions("differs/00.jpg").Total; n != 1 {
		t.Errorf("%d versions of the replaced file", n)
	}
}

func TestRotInASeededCopyIsNotBlamedOnTheSource(t *testing.T) {
	r := newFolderRig(t)
	for _, h := range r.holders {
		for _, name := range []string{"music", "photos"} {
			h.seed(t, name, 5)
		}
	}
	r.keeps(refreshing)
	r.plans("music met", "photos met")
	r.atOnce(func() {
		r.to.retag(t, "music/00.jpg")
		r.from.retag(t, "photos/00.jpg")
	})
	r.plans("no checksum says which is right", "no checksum says which is right")

	must(t, os.Remove(r.to.at("music/00.jpg")))
	r.restore(shape.NewRestore{Path: "photos/00.jpg"})
	r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
	r.Do("POST", keepPolicy+"/retry", map[string]any{}, 200, nil)
	r.plans("music met", "photos met")
	for _, h := range r.holders {
		r.has(h, "music/00.jpg", "the picture music0")
		r.has(h, "photos/00.jpg", "the picture photos0")
	}
}

func TestAFolderThatRefillsIsEvictedAgain(t *testing.T) {
	r := newFolderRig(t)
	r.keeps(func(rule *shape.PolicyRule) { rule.Copies, rule.Refresh, rule.GiveUp = 1, true, &shape.PolicyGiveUp{} })
	for day := range 3 {
		r.from.put(fmt.Sprintf("Camera/IMG_%d.jpg", day), fmt.Sprint("day ", day))
		r.Eventually("the eviction", func() bool {
			r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
			return len(trash(t, r.from.machine)) == day+1
		})
		r.plans("Camera met: 1 copy")
	}
	r.quiet()
	r.later(8 * 24 * time.Hour)
	r.Eventually("the purges", func() bool { return len(trash(t, r.from.machine)) == 0 })

	r.atOnce(func() {
		r.from.put("Camera/IMG_0.jpg", "the counter has started again")
		r.from.put("Camera/IMG_9.jpg", "new")
	})
	r.plans("has evicted files under the names of 1 file (Camera/IMG_0.jpg); give the new files other names", "Camera met")
	sameListing(t, listing(t, r.to.at("Camera")), map[string]string{"IMG_0.jpg": "day 0", "IMG_1.jpg": "day 1", "IMG_2.jpg": "day 2", "IMG_9.jpg": "new"})
	r.has(r.from, "Camera/IMG_0.jpg", "the counter has started again")

	must(t, os.Remove(r.to.at("Camera/IMG_1.jpg")))
	r.plans("its source was evicted, and the copy at to lacks 1 file (Camera/IMG_1.jpg)", "Camera unmet", "Camera met")
}

func TestAFolderRefillsWhileItsEvictionRestsOnAnotherDaemon(t *testing.T) {
	r := newSharedFolderRig(t)
	third := r.holder("third", nil)
	third.Options.Dialer, third.Config.Roots[0].Disk = mounting{mounting{third.Options.Dialer}}, "third"
	r.from.Restart()
	third.Start()
	r.between(r.from, third)
	r.between(r.from, r.to)
	r.keeps(func(rule *shape.PolicyRule) {
		rule.GiveUp, rule.To = &shape.PolicyGiveUp{}, append(rule.To, shape.PolicyPlace{Daemon: shape.UUID(third.ID.String())})
	})
	for day := range 3 {
		r.from.put(fmt.Sprintf("Camera/IMG_%d.jpg", day), fmt.Sprint("day ", day))
		r.Eventually("the eviction", func() bool {
			r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
			return len(trash(t, r.from.machine)) == day+1
		})
		r.plans("Camera met: 2 copies")
	}
	sameListing(t, listing(t, third.at("Camera")), listing(t, r.to.at("Camera")))
	r.later(8 * 24 * time.Hour)
	r.Eventually("the purges", func() bool { return len(trash(t, r.from.machine)) == 0 })
}

func TestAChangeReadsOnlyWhatChanged(t *testing.T) {
	r := newFolderRig(t)
	r.from.Put("content", "big/video", noise(1, 1<<20))
	r.from.fill("big", 5)
	r.keeps(refreshing)
	r.plans("big met")
	r.from.put("big/00.jpg", "two")
	r.plans("big met")
	j := r.job(mirrorRig(r).lastJob())
	if _, evidence := j.step("verify"); fmt.Sprint(evidence["bytes_read"]) != "3" {
		t.Errorf("VERIFY: %v", evidence)
	}
	r.shows("big safe")

	c := r.hasVerdict("big", "safe")
	r.Do("POST", "/copies/"+c.Key+"/scrub", map[string]any{"daemon": r.from.ID}, 202, nil)
	scrubbed := func() (ended string) {
		for _, x := range r.hasVerdict("big", "safe").Copies {
			if x.Daemon == "from" && x.Scrub != nil && x.Scrub.EndedAt != nil && !x.Scrub.Running {
				ended = x.Scrub.EndedAt.Std().String()
			}
		}
		return ended
	}
	r.Eventually("the scrub of the source", func() bool { return scrubbed() != "" })
	once := scrubbed()
	for _, text := range []string{"three", "and four"} {
		r.from.put("big/00.jpg", text)
		r.plans("big met")
	}
	// Both the daemon and the server's hourly work would have begun a scrub by then.
	r.anHourPasses()
	r.plans("big met")
	if again := scrubbed(); again != once {
		t.Errorf("an edit has had the source scrubbed again: %s after %s", again, once)
	}
}

func TestADiskMayBeAwayAsLongAsItsPolicyAllows(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("photos", 10)
	r.keeps(func(rule *shape.PolicyRule) { rule.Refresh, rule.MaxAwaySeconds = true, 30*24*3600 })
	r.plans("photos met")
	r.rest()
	disk := r.to.at("")
	r.to.Stop()
	must(t, os.Rename(disk, disk+".drawer"))
	r.to.Start()
	r.plans("photos met: 2 copies; the disk of to is away, and its copy was last seen within the last day")

	r.from.put("photos/00.jpg", "edited")
	r.plans("photos due")
	r.later(20 * 24 * time.Hour)
	r.plans("photos due")
	r.quiet()
	r.later(20 * 24 * time.Hour)
	r.Eventually("the condition", func() bool { return r.statusSays("away for longer than its policy allows") })

	must(t, os.Rename(disk+".drawer", disk))
	r.plans("photos met")
	r.has(r.to, "photos/00.jpg", "edited")
	r.shows("photos safe")
}

func TestAJobThatOnlyAddsTiesNoFilesTogether(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("notes", 3)
	r.from.put("notes/a", "text")
	transfer := func() {
		request := r.transfer("notes", map[string]any{"destination": map[string]any{"root": "to-content"}, "policies": map[string]any{"keep_free_bytes": 1}})
		r.await(r.startJob(r.preview(request)).ID, "completed")
		r.rest()
	}
	transfer()
	sameFile := func(a, b string) bool {
		x, errA := os.Stat(a)
		y, errB := os.Stat(b)
		return errA == nil && errB == nil && os.SameFile(x, y)
	}
	if !sameFile(r.from.at("notes/a"), r.to.at("notes/a")) {
		t.Fatal("the route does not link")
	}
	r.rename(r.from, "notes/a", "notes/a~")
	r.from.put("notes/a", "text")
	transfer()
	r.has(r.to, "notes/a~", "text")
	if sameFile(r.to.at("notes/a"), r.to.at("notes/a~")) {
		t.Error("two files of the source are one in the copy")
	}
}

func TestACopyStaysVerifiedIfItIsListedWhileItIsRenamed(t *testing.T) {
	f := newFolderRig(t)
	f.from.fill("photos/party", 5)
	f.keeps(refreshing)
	f.plans("photos met")
	f.shows("photos safe")
	f.to.once("commit: renamed", func() { f.copiesNow(f.to.machine) })
	f.rename(f.from, "photos", "pictures")
	f.plans("pictures met")
	f.shows("pictures safe")
	f.quiet()
}
