package console_test

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/config"
)

func TestChangedAndTouchedCopiesAreExplained(t *testing.T) {
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	later := time.Now().UTC().Add(time.Hour)
	r := newArchiveRig(t, func(_, _ *appliancetest.Machine) {}, appliancetest.WithConfig(func(c *config.Config) {
		c.Archive.ScrubHours = later.Format("15:04") + "-" + later.Add(time.Hour).Format("15:04") + " UTC"
	}))
	content := r.get("/copies/holiday")
	ask := content.leads("Copy to another machine")
	wish := []string{"what", r.get(ask).offered("what"), "operation", "transfer", "copy", "true", "route", r.route}
	r.until(r.post(r.until(r.post(ask, wish...).path, "holiday ready").leads("Copy…")).path, "holiday completed")
	listed := func(text string) {
		t.Helper()
		r.s.Eventually("the list to show "+text, func() bool {
			r.post("/inventory")
			return strings.Contains(r.get("/copies").text(), text)
		})
	}

	// The page names the first touched file, and all are touched if the source removes its links to them late.
	file := r.attic.Path(appliancetest.ContentRoot, "holiday/beach/1.jpg")
	was, err := os.Stat(file)
	must(err)
	must(os.WriteFile(file+".new", bytes.Repeat([]byte("a"), 2048), 0o644))
	must(os.Chtimes(file+".new", time.Time{}, was.ModTime()))
	must(os.Rename(file+".new", file))
	listed("(touched)")
	r.get(content.path).shows("by its job", "touched since", "holiday/beach/1.jpg has a new inode or ctime", "Next scrub Queued")

	must(os.Chtimes(file, time.Time{}, time.Unix(1e9, 0)))
	listed("(changed)")
	r.get(content.path).shows("Changed since it was verified", "holiday/beach/1.jpg was modified or missing", "Next scrub Queued").lacks("by its job")
}
