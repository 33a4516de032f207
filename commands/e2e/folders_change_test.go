//go:build linux

package e2e

import (
	"fmt"
	"os"
	"regexp"
	"testing"

	"signalbox/appliance/appliancetest/needs"
)

// jargon is what a user of folders should not have to learn.
var jargon = regexp.MustCompile(`(?i)\b(polic(y|ies)|jobs?|batch(es)?|routes?|roots?)\b|_[0-9a-f]{6}\b`)

func TestAMonthOfFoldersMeetsNoPolicyOrJob(t *testing.T) {
	needs.WholeSuite(t)
	r := newPhotosRig(t)
	plainly := func(line string, wanted ...string) string {
		t.Helper()
		out := r.says(line, wanted...)
		if word := jargon.FindString(out); word != "" {
			t.Errorf("%s says %q:\n%s", line, word, out)
		}
		return out
	}
	second := onAnotherDevice(t, r.server.dir)
	r.write("Photos/.cache/thumbnail.tmp1", "kept out from the start")
	r.write("Photos/2024/raw/a.tmp2", "kept out before the second destination")
	plainly("signalbox folders update Photos --ignore 2024/raw")
	plainly("signalbox folders add Photos --ignore .cache/ --separate-disks --to "+second, "is being backed up")
	plainly("signalbox folders update Photos --ignore '*.tmp' --keep-free 64MiB", r.usb+" is changed", second+" is changed")
	plainly("signalbox folders update Photos --keep-versions 30d", "--yes")
	plainly("signalbox folders update Photos --keep-versions 30d --yes --to "+second, "is changed")
	for i := range 20 {
		r.write(fmt.Sprint("Photos/2026/", i), fmt.Sprint(i))
	}
	r.write("Photos/2026/a.tmp", "litter")
	r.write("Photos/top.tmp", "litter")
	plainly("signalbox folders run", "safe")
	if found := r.says("find " + r.usb + " " + second + " -name '*.tmp*' -not -path '*/.archive-control/*'; find " + second + " -name '*.tmp?'"); found != "" {
		t.Errorf("the copies have %s", found)
	}

	r.write("Photos/loose.jpg", "edited")
	restored := plainly("signalbox versions restore ~/Photos/loose.jpg --yes --watch", "completed")
	r.has("Photos/loose.jpg", "Photos/loose.jpg")
	plainly(regexp.MustCompile("signalbox versions undo [^`]+").FindString(restored)+" --yes", "undone")
	r.has("Photos/loose.jpg", "edited")

	if err := os.RemoveAll(r.home + "/Photos/2026"); err != nil {
		t.Fatal(err)
	}
	held := plainly("signalbox folders run", "at risk")
	plainly(regexp.MustCompile("signalbox folders approve [^`\n]+").FindString(held)+" --yes", "is approved")
	r.awaits("signalbox folders run && echo both", "both\n")
	plainly("signalbox snapshots search ~/Photos 19", "2026/19")
}
