package scrub

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

// listsAll hashes and lists every folder, as a daemon does by itself. It returns their IDs by name.
func (r *rig) listsAll() map[string]string {
	ids := map[string]string{}
	for range 2 {
		l, err := r.List(r.t.Context(), r.backend.ListResources)
		r.must(err)
		r.must(r.Check(r.t.Context(), l.Resources, false))
		for _, m := range l.Resources {
			ids[m.GetResource().GetIdentity().GetDisplayName()] = m.GetResource().GetResourceId()
			r.hashed(m.GetResource().GetResourceId())
		}
	}
	r.listed(false)
	return ids
}

func (r *rig) move(from, to string) {
	r.must(os.MkdirAll(filepath.Dir(filepath.Join(r.dir, to)), 0o755))
	r.must(os.Rename(filepath.Join(r.dir, from), filepath.Join(r.dir, to)))
}

// moveAcrossDisks gives the files new inodes.
func (r *rig) moveAcrossDisks(from, to string, keepTimes bool) {
	r.must(os.CopyFS(filepath.Join(r.dir, to), os.DirFS(filepath.Join(r.dir, from))))
	for i := 0; i < 4 && keepTimes; i++ {
		name := fmt.Sprintf("rome/%d.jpg", i)
		r.must(os.Chtimes(filepath.Join(r.dir, to, name), time.Time{}, time.Unix(0, r.stat(from+"/"+name).MtimeNS)))
	}
	r.must(os.RemoveAll(filepath.Join(r.dir, from)))
}

// album receives and scrubs the folder 2024.
func (r *rig) album() {
	for i := range 4 {
		r.put(fmt.Sprintf("2024/rome/%d.jpg", i), fmt.Append(nil, "picture ", i))
	}
	r.put("2024/notes", []byte("notes"))
	r.start()
	id := r.commit()
	r.must(r.Verified(r.t.Context(), r.hashed(id), nil))
	r.scrubbed(id)
}

func corrupt(report *pb.CopyReport) (paths []string) {
	for _, f := range report.GetFindings() {
		if archive.IsRot(f.GetKind()) {
			paths = append(paths, f.GetPath())
		}
	}
	return paths
}

func TestMovedFilesAreStillScrubbedByAge(t *testing.T) {
	needs.WholeSuite(t)
	for name, c := range map[string]struct {
		do           func(r *rig)
		folder, file string
	}{
		"renamed":           {func(r *rig) { r.move("2024", "trip") }, "trip", "trip/rome/1.jpg"},
		"to another disk":   {func(r *rig) { r.moveAcrossDisks("2024", "trip", true) }, "trip", "trip/rome/1.jpg"},
		"with new mtimes":   {func(r *rig) { r.moveAcrossDisks("2024", "trip", false) }, "trip", "trip/rome/1.jpg"},
		"split":             {func(r *rig) { r.move("2024/rome", "rome") }, "rome", "rome/1.jpg"},
		"into a new folder": {func(r *rig) { r.move("2024", "all/2024") }, "all", "all/2024/rome/1.jpg"},
		"into an old folder": {func(r *rig) {
			r.put("all/other", []byte("other"))
			r.listsAll()
			r.move("2024", "all/2024")
		}, "all", "all/2024/rome/1.jpg"},
		"name used again": {func(r *rig) {
			r.move("2024", "trip")
			r.put("2024/notes", []byte("other notes"))
		}, "trip", "trip/rome/1.jpg"},
		"renamed and edited": {func(r *rig) {
			r.move("2024", "trip")
			r.put("trip/notes", []byte("more notes"))
			r.put("trip/new", []byte("new"))
		}, "trip", "trip/rome/1.jpg"},
		"renamed twice": {func(r *rig) {
			r.move("2024", "first")
			r.listsAll()
			r.move("first", "trip")
		}, "trip", "trip/rome/1.jpg"},
		"scrubbed before it is listed": {func(r *rig) {
			r.move("2024", "trip")
			r.after(91*day, "")
			r.stop()
			r.start()
		}, "trip", "trip/rome/1.jpg"},
		"edited in place": {func(r *rig) {
			r.put("2024/notes", []byte("more notes"))
			r.put("2024/new", []byte("new"))
		}, "2024", "2024/rome/1.jpg"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(r *rig) {
				r.album()
				c.do(r)
				id := r.listsAll()[c.folder]
				if got := r.after(time.Hour, id); got.GetReadAt() == nil || got.GetRottenCount() > 0 {
					t.Fatalf("it was not read back: %v", got)
				}
				r.flip(c.file, 0, 0)
				if got := r.after(91*day, id); !slices.Equal(corrupt(got), []string{c.file}) {
					t.Errorf("the scheduled scrub did not find %s: %v", c.file, got)
				}
			})
		})
	}
}

func TestMovedFilesKeepTheirDigests(t *testing.T) {
	for name, c := range map[string]struct {
		do           func(r *rig)
		folder, file string
	}{
		"renamed": {func(r *rig) { r.move("2024", "trip") }, "trip", "trip/rome/1.jpg"},
		"alone":   {func(r *rig) { r.move("2024/rome/1.jpg", "best.jpg") }, "best.jpg", "best.jpg"},
		"into a scrubbed folder": {func(r *rig) {
			r.put("all/other", []byte("other"))
			r.scrubbed(r.listsAll()["all"])
			r.move("2024", "all/2024")
		}, "all", "all/2024/rome/1.jpg"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(r *rig) {
				r.album()
				r.retag("2024/rome/1.jpg", 0)
				r.stop()
				r.ack.ScrubHours = "12:00-13:00" // no scrub sees the damage under the old name
				r.start()
				c.do(r)
				id := r.listsAll()[c.folder]
				if got := r.after(day, id); !slices.Equal(corrupt(got), []string{c.file}) {
					t.Errorf("the damage from before the move was taken for the content of %s: %v", c.file, got)
				}
			})
		})
	}
}

func TestALookalikeOfADeletedFolderIsLeftAlone(t *testing.T) {
	bubble(t, func(r *rig) {
		r.album()
		r.put("other/rome/1.jpg", []byte("picture x"))
		r.must(os.Chtimes(filepath.Join(r.dir, "other/rome/1.jpg"), time.Time{}, time.Unix(0, r.stat("2024/rome/1.jpg").MtimeNS)))
		r.must(os.RemoveAll(filepath.Join(r.dir, "2024")))
		if got := r.after(day, r.listsAll()["other"]); got != nil {
			t.Errorf("it is scrubbed: %v", got)
		}
	})
}

func TestACorruptFolderThatNoJobMadeIsFollowed(t *testing.T) {
	needs.WholeSuite(t)
	bubble(t, func(r *rig) {
		r.album()
		r.move("2024", "first")
		id := r.listsAll()["first"]
		r.after(keepMissing+day, id) // the files that left the first name are forgotten
		r.retag("first/rome/1.jpg", 0)
		r.listsAll()
		if got := r.after(91*day, id); len(corrupt(got)) != 1 {
			t.Fatalf("it is not corrupt: %v", got)
		}

		r.move("first", "trip")
		id = r.listsAll()["trip"]
		r.after(time.Hour, id)
		r.flip("trip/rome/2.jpg", 0, 0)
		if got := r.after(91*day, id); !slices.Equal(corrupt(got), []string{"trip/rome/1.jpg", "trip/rome/2.jpg"}) {
			t.Errorf("the scheduled scrub did not find both files: %v", got)
		}
	})
}
