package e2e

import (
	"os"
	"strings"
	"testing"
)

func TestEvictedFilesInARecycleBinAreMissing(t *testing.T) {
	t.Parallel()
	for _, bin := range []string{"#recycle/Camera", ".Trash-1000/files", "Camera/.Trash-1000/files", ".recycle/ann", "home/.local/share/Trash/files"} {
		t.Run(bin, func(t *testing.T) {
			r := evictedByPolicy(t)
			r.whileAway(func() { r.rename(r.to, "Camera/01.jpg", bin+"/01.jpg") })
			r.plans(lostEvictedFile)
		})
	}
	t.Run("the whole folder", func(t *testing.T) {
		r := movedByHand(t)
		r.whileAway(func() { r.rename(r.to, "Camera", "#recycle/Camera") })
		r.Eventually("the alert", func() bool {
			return r.Metric("signalbox_archive_missing_copies")+r.Metric("signalbox_archive_lost_copies") > 0
		})
	})
}

// acceptedEdits each leave Camera/01.jpg edited at the copy, with nobody reporting that any more.
var acceptedEdits = map[string]func(*testing.T) folderRig{
	"dismissed": func(t *testing.T) folderRig {
		r := movedByHand(t)
		r.whileAway(func() { r.to.put("Camera/01.jpg", "the picture with a rating") })
		r.alertsOnce()
		r.dismissMissing()
		return r
	},
	"forgotten": func(t *testing.T) folderRig {
		r := evictedByPolicy(t)
		r.whileAway(func() { r.to.put("Camera/01.jpg", "the picture with a rating") })
		r.plans(lostEvictedFile)
		r.forgets()
		return r
	},
}

func TestAnEditedEvictedFileStaysChecked(t *testing.T) {
	t.Parallel()
	for name, accept := range acceptedEdits {
		t.Run(name, func(t *testing.T) {
			r := accept(t)
			r.whileAway(func() { r.to.put("Camera/01.jpg", "the picture with another rating") })
			r.alarms(0, 0)
			r.whileAway(func() { r.rename(r.to, "Camera/01.jpg", "best/01.jpg") })
			r.alarms(0, 0)
			r.whileAway(func() {
				must(t, os.Remove(r.to.at("best/01.jpg")))
				r.to.fill("best/new", 3)
			})
			r.alertsOnce()
			r.dismissMissing()
			r.whileAway(func() { r.to.put("best/01.jpg", "an unrelated picture") })
			r.whileAway(func() { must(t, os.Remove(r.to.at("best/01.jpg"))) })
			r.alarms(0, 0)
		})
	}
}

func TestAnEvictedFileMayReplaceItsEdit(t *testing.T) {
	r := acceptedEdits["dismissed"](t)
	r.whileAway(func() { r.to.put("Camera/01.jpg", "the picture Camera1") })
	r.alarms(0, 0)
	r.whileAway(func() { r.to.put("Camera/01.jpg", encrypted) })
	r.alertsOnce()
}

func TestTheFolderThatHasLostAnEvictedFileIsTheIncompleteOne(t *testing.T) {
	r := evictedByPolicy(t)
	r.whileAway(func() {
		r.rename(r.to, "Camera", "2024")
		r.to.put("Camera/other.jpg", "another picture")
	})
	r.whileAway(func() { must(t, os.Remove(r.to.at("2024/01.jpg"))) })
	r.plans(lostEvictedFile)
	for _, c := range r.copiesNow().Items {
		isBlamed := c.Verdict == "incomplete" && strings.Contains(c.Reason, "lacks 1 file (Camera/01.jpg)")
		if c.Name == "2024" && !isBlamed || c.Name == "Camera" && len(c.Copies) > 0 && c.Verdict != "single" {
			t.Errorf("%s is %s: %s", c.Name, c.Verdict, c.Reason)
		}
	}
}
