//go:build linux

package e2e

import (
	"fmt"
	"regexp"
	"strings"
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
	r.says("signalbox folders run; signalbox status", "to finish a recovery", "was left disabled")
	r.says("cat "+disk+"/*/Photos/2026/new.jpg", "only on the second disk")
	r.write("Photos/since.jpg", "written after the first recovery")
	r.says(printed(r.says(recovery, "3 files differ"), "signalbox versions restore"), "1 added, 1 replaced, 1 removed")
	r.says(recovery+" --existing replace", "1 directory is back", "2 files moved to", "signalbox versions undo")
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

func TestARecoveryMixesInNothingFromAnOlderDisk(t *testing.T) {
	needs.WholeSuite(t)
	r := newPhotosRig(t)
	_, unplug, plug := r.withSecondDisk()
	unplug()
	r.awaits("mv Photos/2024 Photos/sorted; signalbox folders run; ls "+r.usb+"/*/Photos", "sorted\n")
	r.says("rm -r Photos; signalbox folders run")
	recovery := "signalbox folders recover --separate-disks --yes"
	r.says(recovery, "1 directory is back")
	plug()
	r.areSafe(2)
	r.says(recovery+" --existing replace", "stays as it is")
	r.says("test ! -e Photos/2024 && echo exact", "exact")
}

func TestABackupOfTheParentTakesOverAndLeavesOutTheToken(t *testing.T) {
	needs.WholeSuite(t)
	r := newPhotosRig(t)
	r.write("Home/ana/Documents/cv.txt", "first")
	r.write("Home/ana/signalbox-daemon/desk.Documents/daemon.token", "secret")
	r.write("Home/ana/code/signalbox-daemon/src/main.go", "a folder of the user")
	add := " --separate-disks --to " + r.usb
	r.says("signalbox folders add Home/ana/Documents"+add+" && signalbox folders run && signalbox folders remove Home/ana/Documents --yes", "no longer backed up")
	r.write("Home/ana/Documents/cv.txt", "second")
	r.says("signalbox folders add Home"+add, "is being backed up")
	r.areSafe(2)
	if found := r.says("find " + r.usb + " -name daemon.token"); found != "" {
		t.Errorf("the backup has %s", found)
	}
	r.says("signalbox snapshots list ~/Home", "1 snapshot")
	earlier := strings.TrimSuffix(printed(r.says("signalbox snapshots versions ~/Home/ana/Documents/cv.txt", "an earlier backup"), "--as-of "), " --into DIR")
	refusal := r.says("signalbox versions restore ~/Home/ana/Documents/cv.txt --yes " + earlier)
	if strings.Contains(refusal, "folders recover") {
		t.Errorf("a recovery would overlap the new backup: %s", refusal)
	}
	r.says(strings.Replace(printed(refusal, "signalbox snapshots extract"), "--into DIR", "--into old", 1)+" && cat old/cv.txt", "first")
	r.says("rm Home/ana/Documents/cv.txt; signalbox versions restore ~/Home/ana/Documents/cv.txt --yes --watch", "completed")
	r.has("Home/ana/Documents/cv.txt", "second")
	r.says("rm -r Home; signalbox folders run; signalbox folders recover --separate-disks --yes", "2 directories are back")
	r.has("Home/ana/Documents/cv.txt", "second")
	r.has("Home/ana/code/signalbox-daemon/src/main.go", "a folder of the user")
}

func TestARemovedBackupIsRecoveredAsARestoreSays(t *testing.T) {
	needs.WholeSuite(t)
	r := newPhotosRig(t)
	r.says("signalbox folders remove Photos --yes && rm -r Photos", "no longer backed up")
	recovery := printed(r.says("signalbox versions restore ~/Photos --yes"), "signalbox folders recover")
	r.says(strings.Replace(recovery, "DESTINATION", r.usb, 1)+" --separate-disks --yes", "1 directory is back")
	r.has("Photos/loose.jpg", "Photos/loose.jpg")
}

func TestVerifyFindsAnOverwrittenFileThatHasATwin(t *testing.T) {
	needs.WholeSuite(t)
	r := newPhotosRig(t)
	r.says("cp -a Photos/2024 Photos/twin")
	r.areSafe(1)
	r.stopDaemons(r.home)
	r.says("cd "+r.usb+"/*/Photos && printf X | dd of=twin/a.jpg conv=notrunc && signalbox snapshots verify .", "corrupt: twin/a.jpg", "is damaged")
}

func TestARecoveryPassesOverAFullDestinationOrAsks(t *testing.T) {
	needs.WholeSuite(t)
	r := newPhotosRig(t)
	_, unplug, plug := r.withSecondDisk()
	r.says("signalbox folders update Photos --keep-free 1000TiB --to "+r.usb, "is changed")
	r.write("Photos/2026/new.jpg", "only on the second disk")
	r.says("signalbox folders run", "no space")
	// The full destination gets the latest snapshot, since a rename needs no room.
	unplug()
	r.says("mv Photos/loose.jpg Photos/renamed.jpg; signalbox folders run; mv Photos/renamed.jpg Photos/loose.jpg")
	plug()
	r.says("signalbox folders run; rm -r Photos; signalbox folders run")
	recovery := "signalbox folders recover --separate-disks --yes"
	r.says(recovery+" && echo complete", "complete")
	r.has("Photos/2026/new.jpg", "only on the second disk")

	// Now each destination has something that the other lacks.
	r.says("signalbox folders run")
	unplug()
	r.says("mv Photos/loose.jpg Photos/renamed.jpg; signalbox folders run; rm -r Photos; signalbox folders run")
	plug()
	r.says("signalbox folders run")
	hint := printed(r.says(recovery, "lacks files that"), "signalbox folders recover '")
	r.has("Photos/renamed.jpg", "Photos/loose.jpg")
	r.says(printed(r.says(hint+" --yes", "--existing"), "signalbox versions restore"), "2026/new.jpg")
	r.says("signalbox status", "was left disabled")
}
