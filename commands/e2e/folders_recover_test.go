//go:build linux

package e2e

import (
	"fmt"
	"regexp"
	"testing"

	"signalbox/appliance/appliancetest/needs"
)

// withSecondDisk returns that disk, and what unplugs and plugs it.
func (r *photosRig) withSecondDisk() (disk string, unplug, plug func()) {
	disk = onAnotherDevice(r.t, r.server.dir) + "/Backup"
	r.says("mkdir "+disk+" && signalbox folders add Photos --separate-disks --to "+disk, "is being backed up")
	r.areSafe(2)
	return disk, func() { r.says("mv " + disk + " " + disk + ".away") }, func() { r.says("mv " + disk + ".away " + disk) }
}

func TestARecoveryTakesTheNewerFilesOfADiskThatComesBackLater(t *testing.T) {
	needs.WholeSuite(t)
	r := newPhotosRig(t)
	disk, unplug, plug := r.withSecondDisk()
	r.says("mv " + r.usb + " " + r.usb + ".away")
	r.write("Photos/2026/new.jpg", "only on the second disk")
	r.write("Photos/loose.jpg", "edited")
	r.awaits("signalbox folders run; cat "+disk+"/*/Photos/2026/new.jpg", "only on the second disk")
	unplug()
	r.says("rm -r Photos; mv " + r.usb + ".away " + r.usb + "; signalbox folders run")

	recovery := "signalbox folders recover --separate-disks --yes"
	r.says(recovery, "1 directory is back", "when it is back, repeat this")
	r.has("Photos/loose.jpg", "Photos/loose.jpg")
	plug()
	r.says("signalbox folders run", "to finish a recovery")
	r.says("cat "+disk+"/*/Photos/2026/new.jpg", "only on the second disk")
	r.says(recovery, "1 file is there already")
	r.says(recovery+" --existing replace", "1 directory is back")
	r.has("Photos/2026/new.jpg", "only on the second disk")
	r.has("Photos/loose.jpg", "edited")
	r.areSafe(2)
}

func TestARecoveryAfterRansomwareAsksAndOffersTheTimeBeforeItsFirstStep(t *testing.T) {
	needs.WholeSuite(t)
	r := newPhotosRig(t)
	fill := func(dir string, files int, text string) {
		for i := range files {
			r.write(fmt.Sprintf("Photos/%s/%d", dir, i), fmt.Sprint(text, dir, i))
		}
	}
	fill("few", 12, "good")
	fill("many", 40, "good")
	r.areSafe(1)
	fill("few", 12, "encrypted")
	r.areSafe(1)
	fill("many", 40, "encrypted")
	r.says("signalbox folders run; rm -r Photos; signalbox folders run", "approval")

	recovery := "signalbox folders recover --separate-disks --yes"
	asked := r.says(recovery, "0 directories are back")
	r.says(recovery+" "+regexp.MustCompile(`--as-of \S+`).FindString(asked), "1 directory is back")
	r.has("Photos/few/3", "goodfew3")
	r.has("Photos/many/3", "goodmany3")
}

func TestASearchFindsWhatOnlyOneDestinationHas(t *testing.T) {
	needs.WholeSuite(t)
	r := newPhotosRig(t)
	_, unplug, plug := r.withSecondDisk()
	unplug()
	r.write("Photos/essay.txt", "written and deleted while a disk was in its drawer")
	r.awaits("signalbox folders run; cat "+r.usb+"/*/Photos/essay.txt", "written and deleted")
	r.says("rm Photos/essay.txt; echo later > Photos/later.txt; signalbox folders run")
	plug()
	r.areSafe(2)
	r.says("signalbox snapshots search ~/Photos essay", "1 match")
}

func TestARestoreOfAnEarlierStateIsNotTakenForAnAttack(t *testing.T) {
	needs.WholeSuite(t)
	r := newPhotosRig(t)
	earlier := regexp.MustCompile(`(?m)^\d{4}-\S+`).FindString(r.says("signalbox snapshots list ~/Photos"))
	for i := range 20 {
		r.write(fmt.Sprint("Photos/unwanted/", i), fmt.Sprint(i))
	}
	r.areSafe(1)
	r.says("signalbox versions restore ~/Photos --delete --yes --watch --as-of "+earlier, "20 removed", "completed")
	r.awaits("signalbox folders run && ls "+r.usb+"/*/Photos/unwanted", "No such file")
}
