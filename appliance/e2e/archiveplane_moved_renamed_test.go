package e2e

import (
	"os"
	"strings"
	"testing"

	"signalbox/transport/api/shape"
)

// whileAway changes the copy between two listings, and waits until the server has judged that.
func (r folderRig) whileAway(change func()) {
	r.t.Helper()
	r.to.Stop()
	change()
	r.to.Start()
	r.online(r.to.machine)
	r.judged()
}

func (r folderRig) judged() {
	r.t.Helper()
	r.Eventually("the verdict", func() bool {
		return r.copiesNow(r.to.machine).Unhashed == 0 &&
			r.Count(`SELECT count(*) FROM archive_absences WHERE state IN ('unconfirmed', 'unlisted') OR due > 0`) == 0
	})
}

func (r folderRig) alertsOnce() {
	r.t.Helper()
	r.Eventually("the alert", func() bool { return r.Metric("signalbox_archive_missing_copies") > 0 })
	r.alarms(0, 1)
}

func (r folderRig) dismissMissing() {
	r.t.Helper()
	for _, c := range r.copiesNow().Items {
		if len(c.Absent) > 0 {
			r.Do("POST", "/copies/"+c.Key+"/dismiss", nil, 204, nil)
		}
	}
	r.alarms(0, 0)
}

const encrypted = "encrypted, and a little larger"

func TestAMovedFolderIsCheckedUnderItsNewName(t *testing.T) {
	t.Parallel()
	for name, move := range map[string]func(folderRig) string{
		"renamed twice": func(r folderRig) string {
			r.whileAway(func() { r.rename(r.to, "Camera", "Old") })
			r.whileAway(func() { r.to.fill("Camera", 1) })
			r.whileAway(func() { r.to.put("Camera/00.jpg", "edited") })
			r.whileAway(func() { r.rename(r.to, "Old", "2024") })
			return "2024"
		},
		"its name is taken at once": func(r folderRig) string {
			r.whileAway(func() {
				r.rename(r.to, "Camera", "2024")
				r.to.put("Camera/00.jpg", "a new picture")
			})
			return "2024"
		},
		"a link takes its name": func(r folderRig) string {
			r.whileAway(func() {
				r.rename(r.to, "Camera", "2024")
				must(r.t, os.Symlink("2024", r.to.at("Camera")))
			})
			return "2024"
		},
		"an empty folder takes its name": func(r folderRig) string {
			r.whileAway(func() {
				r.rename(r.to, "Camera", "2024")
				must(r.t, os.Mkdir(r.to.at("Camera"), 0o755))
			})
			return "2024"
		},
		"into a folder with larger files": func(r folderRig) string {
			r.whileAway(func() { r.to.fill("Pictures of all the years", 9) })
			r.whileAway(func() { r.rename(r.to, "Camera", "Pictures of all the years/2024") })
			return "Pictures of all the years/2024"
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := movedByHand(t)
			dir := move(r)
			r.neverAlarmed()
			r.whileAway(func() { r.to.put(dir+"/01.jpg", encrypted) })
			r.alertsOnce()
		})
	}
}

func TestAMovedFolderIsCheckedOnAnotherDisk(t *testing.T) {
	r := movedByHand(t)
	r.whileAway(func() {
		r.to.addRoots(t)
		must(t, os.CopyFS(r.to.Path("pics", "Camera"), os.DirFS(r.to.at("Camera"))))
	})
	r.whileAway(func() { must(t, os.RemoveAll(r.to.at("Camera"))) })
	r.neverAlarmed()
	r.whileAway(func() { r.to.Put("pics", "Camera/01.jpg", []byte(encrypted)) })
	r.alertsOnce()
}

func TestALossIsReportedOnceAcrossRenames(t *testing.T) {
	r := movedByHand(t)
	r.whileAway(func() {
		r.removePictures(1)
		r.rename(r.to, "Camera", "Old")
	})
	r.alertsOnce()
	r.whileAway(func() { r.rename(r.to, "Old", "Older") })
	r.alertsOnce()

	r.dismissMissing()
	r.whileAway(func() { r.rename(r.to, "Older", "2024") })
	r.alarms(0, 0)
	r.whileAway(func() { r.to.put("2024/02.jpg", encrypted) })
	r.alertsOnce()
	r.whileAway(func() { r.to.put("2024/found.jpg", "the picture Camera2") })
	r.alarms(0, 0)
}

func TestAMovedFolderThatIsSplitUpIsCheckedInEachPart(t *testing.T) {
	r := movedByHand(t)
	r.whileAway(func() {
		for _, name := range []string{"00", "01", "02", "03", "04"} {
			r.rename(r.to, "Camera/"+name+".jpg", name+"/picture.jpg")
		}
		must(t, os.Remove(r.to.at("Camera")))
	})
	r.neverAlarmed()
	r.whileAway(func() { r.to.put("03/picture.jpg", encrypted) })
	r.alertsOnce()
}

func TestAMovedFolderThatReturnsUnderAnotherNameIsCheckedAgain(t *testing.T) {
	r := movedByHand(t)
	r.whileAway(func() { must(t, os.RemoveAll(r.to.at("Camera"))) })
	r.alarms(1, 0)
	r.whileAway(func() {
		r.to.fill("Camera", 5)
		r.rename(r.to, "Camera", "Found")
	})
	r.Eventually("the alert to end", func() bool { return r.Metric("signalbox_archive_lost_copies") == 0 })
	r.whileAway(func() { r.to.put("Found/01.jpg", encrypted) })
	r.alertsOnce()
}

// upgraded restarts the server without checks of evicted files, as 0.4.0 left its database, and waits for the first ones.
func (r folderRig) upgraded(more string) {
	r.t.Helper()
	r.asReleased(`DELETE FROM archive_evicted_checks;` + more)
	r.Eventually("the check", func() bool {
		r.copiesNow(r.to.machine)
		return r.Count(`SELECT count(*) FROM archive_evicted_checks k JOIN daemon_resources r USING (daemon_no, resource_id)
			WHERE r.absent = 0 AND instr(k.copy_state, r.tree) > 0`) == 1
	})
	r.judged()
}

func TestALossFromBeforeTheUpgradeIsReportedOnce(t *testing.T) {
	t.Parallel()
	const unnoticed = `DELETE FROM archive_absences`
	t.Run("unnoticed", func(t *testing.T) {
		r := movedByHand(t)
		r.whileAway(func() { r.to.put("Camera/01.jpg", encrypted) })
		r.upgraded(unnoticed)
		r.alertsOnce()
		r.dismissMissing()
		r.asReleased("")
		r.judged()
		r.alarms(0, 0)
	})
	t.Run("renamed", func(t *testing.T) {
		r := movedByHand(t)
		r.whileAway(func() {
			r.removePictures(1)
			r.rename(r.to, "Camera", "2024")
		})
		r.upgraded(unnoticed)
		r.alertsOnce()
	})
	t.Run("whole", func(t *testing.T) {
		r := movedByHand(t)
		r.whileAway(func() { r.to.fill("Camera/new", 2) })
		r.upgraded("")
		r.neverAlarmed()
	})
	t.Run("reported", func(t *testing.T) {
		r := movedByHand(t)
		r.whileAway(func() { r.removePictures(1) })
		r.upgraded("")
		r.alertsOnce()
	})
}

func TestACorruptFileHidesNoDeletion(t *testing.T) {
	r := movedByHand(t)
	r.whileAway(func() { r.rename(r.to, "Camera", "Rome") })
	r.whileAway(func() { r.rot(r.to.machine, "Rome/01.jpg") })
	r.content("Rome", "rotten", func(shape.Content) bool { return true })
	r.judged()
	if n := r.Metric("signalbox_archive_missing_copies"); n != 0 {
		t.Fatalf("the corrupt file also counts as missing: %v", n)
	}

	r.whileAway(func() { must(t, os.Remove(r.to.at("Rome/02.jpg"))) })
	r.Eventually("the alert to name the file as it was evicted", func() bool {
		for _, c := range r.copiesNow().Items {
			if strings.Contains(c.Reason, "Camera/02.jpg") {
				return r.Metric("signalbox_archive_missing_copies") == 1
			}
		}
		return false
	})
}
