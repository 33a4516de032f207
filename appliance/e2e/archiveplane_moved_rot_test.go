package e2e

import (
	"os"
	"strings"
	"testing"
	"time"

	"signalbox/transport/api/shape"
)

// whileStopped lets no listing see half of a change at the source.
func (r folderRig) whileStopped(change func()) {
	r.rest()
	r.from.Stop()
	change()
	r.from.Start()
	r.online(r.from.machine)
}

func TestRotInAFileMovedToAnotherFolderIsHeld(t *testing.T) {
	t.Parallel()
	for into, others := range map[string][]string{"trips": {"trips met"}, "wedding": {"trips met", "wedding met"}} {
		t.Run(into, func(t *testing.T) {
			r := newSharedFolderRig(t)
			r.from.fill("photos", 20)
			r.from.fill("trips", 2)
			good, moved := strings.Repeat("raw", 10_000), into+"/apr/new.jpg"
			r.from.put("photos/apr/new.jpg", good)
			r.keeps(refreshing)
			r.plans("photos met", "trips met")
			r.whileStopped(func() {
				r.from.retag(t, "photos/apr/new.jpg")
				r.rename(r.from, "photos/apr", into+"/apr")
			})
			held := append([]string{`is held: "` + moved + `" has the size and modification time that "photos/apr/new.jpg" had`}, others...)
			r.plans(held...)

			// A later change has the refresh judged again, when the other folder is no longer a recent one.
			const preview = `SELECT coalesce(max(preview_no), 0) FROM archive_held_refreshes`
			first := r.Count(preview)
			r.rest()
			r.later(8 * 24 * time.Hour)
			r.rename(r.from, "photos/00.jpg", "photos/first.jpg")
			r.Eventually("a new preview to be held", func() bool {
				r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
				return r.Count(preview) > first
			})
			r.plans(held...)
			r.has(r.to, "photos/apr/new.jpg", good)
		})
	}
}

func TestFilesThatShareSizeAndMtimeRaiseNothing(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("photos", 20)
	for i, name := range []string{"photos/a", "photos/b", "photos/deleted", "photos/left/x", "photos/right/x", "trips/other"} {
		r.from.Put("content", name, []byte(strings.Repeat(string(rune('a'+i)), 20_000)))
		must(t, os.Chtimes(r.from.at(name), time.Time{}, time.Unix(1_700_000_000, 123_456_000)))
	}
	r.from.put("photos/large", strings.Repeat("x", 500_000))
	r.keeps(refreshing)
	r.plans("photos met", "trips met")
	r.whileStopped(func() {
		must(t, os.Remove(r.from.at("photos/deleted")))
		must(t, os.RemoveAll(r.from.at("photos/left")))
		r.rename(r.from, "photos/right", "trips/right")
		r.rename(r.from, "photos/a", "photos/swap")
		r.rename(r.from, "photos/b", "photos/a")
		r.rename(r.from, "photos/swap", "photos/b")
	})
	r.Eventually("the refresh", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		return r.versions("photos/deleted").Total > 0
	})
	r.plans("photos met", "trips met")
	sameListing(t, listing(t, r.to.at("photos")), listing(t, r.from.at("photos")))
	r.quiet()
}

func TestRotInARenamedSourceIsRepaired(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("music", 20)
	r.keeps(refreshing)
	r.plans("music met")
	r.whileStopped(func() { r.rename(r.from, "music", "Music2") })
	r.plans("Music2 met")
	r.whileStopped(func() { r.from.retag(t, "Music2/15.jpg") })
	corrupt := func(folder string) shape.Content {
		return r.content(folder, "corrupt", func(c shape.Content) bool {
			r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
			return strings.HasPrefix(c.Reason, folder+"/15.jpg is corrupt at from")
		})
	}
	corrupt("Music2")
	r.whileStopped(func() { r.rename(r.from, "Music2", "Music3") })
	r.await(r.startJob(r.mendPreview(corrupt("Music3"))).ID, "completed")
	r.plans("Music3 met")
	for _, h := range r.holders {
		r.has(h, "Music3/15.jpg", "the picture music15")
	}
	r.listed("system_trouble", r.from.ID.String(), false)
}

func TestRotInASmallMovedFileIsHeld(t *testing.T) {
	t.Parallel()
	for _, into := range []string{"notes/2026", "trips/2026"} {
		t.Run(into, func(t *testing.T) {
			r := newSharedFolderRig(t)
			r.from.fill("notes", 20)
			r.from.fill("notes/new", 5)
			r.from.fill("trips", 2)
			must(t, os.Chtimes(r.from.at("notes/new/01.jpg"), time.Time{}, time.Unix(1_700_000_000, 123_456_000)))
			r.keeps(refreshing)
			r.plans("notes met", "trips met")
			r.whileStopped(func() {
				r.from.retag(t, "notes/new/01.jpg")
				r.rename(r.from, "notes/new", into)
			})
			r.plans(`is held: "`+into+`/01.jpg" has the size and modification time that "notes/new/01.jpg" had`, "trips met")
		})
	}
}

func TestRotInAFolderMovedIntoAnotherIsHeld(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("photos", 3)
	r.from.fill("trips", 2)
	r.from.put("photos/new.jpg", strings.Repeat("raw", 10_000))
	r.keeps(refreshing)
	r.plans("photos met", "trips met")
	r.whileStopped(func() {
		r.from.retag(t, "photos/new.jpg")
		r.rename(r.from, "photos", "trips/photos")
	})
	r.plans(`is held: "trips/photos/new.jpg" has the size and modification time that "photos/new.jpg" had`, "photos ")
}

func TestRotUnderANewNameIsHeld(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ file, from, to, held string }{
		{"small", "photos/note", "photos/renamed", `"photos/renamed" has the size and modification time that "photos/note" had`},
		{strings.Repeat("most of its folder", 1000), "photos", "all/photos", `"all/photos/note" has the size and modification time that "all/note" had`},
	} {
		t.Run(c.to, func(t *testing.T) {
			r := newSharedFolderRig(t)
			r.from.fill("photos", 20)
			r.from.put("photos/note", c.file)
			must(t, os.Chtimes(r.from.at("photos/note"), time.Time{}, time.Unix(1_700_000_000, 123_456_000)))
			r.keeps(refreshing)
			r.plans("photos met")
			r.whileStopped(func() {
				r.from.retag(t, "photos/note")
				r.rename(r.from, c.from, c.to)
			})
			r.plans("is held: " + c.held)
		})
	}
}

func TestRotInASmallFileThatMovesAloneIsHeld(t *testing.T) {
	t.Parallel()
	fine, coarse := time.Unix(1_700_000_000, 123_456_000), time.Unix(1_700_000_000, 0)
	for name, c := range map[string]struct {
		to    string
		mtime time.Time
	}{
		"moved and renamed":          {"trips/renamed", fine},
		"moved, with whole second":   {"trips/note", coarse},
		"renamed, with whole second": {"photos/renamed", coarse},
	} {
		t.Run(name, func(t *testing.T) {
			r := newSharedFolderRig(t)
			r.from.fill("photos", 20)
			r.from.fill("trips", 2)
			r.from.put("photos/note", "good")
			must(t, os.Chtimes(r.from.at("photos/note"), time.Time{}, c.mtime))
			r.keeps(refreshing)
			r.plans("photos met", "trips met")
			r.whileStopped(func() {
				r.from.retag(t, "photos/note")
				r.rename(r.from, "photos/note", c.to)
			})
			r.plans(`is held: "`+c.to+`" has the size and modification time that "photos/note" had`, "trips met")
			r.has(r.to, "photos/note", "good")
		})
	}
}

func TestALookalikeInAnUnchangedFolderRaisesNothing(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("photos", 20)
	for name, text := range map[string]string{"photos/note": "one", "trips/note": "two"} {
		r.from.put(name, text)
		must(t, os.Chtimes(r.from.at(name), time.Time{}, time.Unix(1_700_000_000, 123_456_000)))
	}
	r.keeps(refreshing)
	r.plans("photos met", "trips met")
	r.whileStopped(func() { must(t, os.Remove(r.from.at("photos/note"))) })
	r.Eventually("the refresh", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		return r.versions("photos/note").Total > 0
	})
}
