//go:build interop

package e2e

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/appliancetest/usercache"
)

// TestInteropBoot takes the packages through their life on a desktop with a real kernel and systemd, by the manual's recipes.
//
// The user ana keeps her Documents on two disks: an ext4 of the packaged daemon, and a FAT32 of a daemon that she has joined.
// After the upgrade, `folders add` backs up her Pictures to an exFAT.
func TestInteropBoot(t *testing.T) {
	needGuest(t)
	t.Parallel()
	given, dist := t.TempDir(), t.TempDir()
	makeDeb(t, dist, "v9.0.0")
	onHost(t, "cp", dist+"/release/signalbox_9.0.0_amd64.deb", formerDeb(t), "testdata/boot/machine.sh", given)
	d := desktop{newBootedGuest(t, given)}

	d.installFormerRelease()
	d.upgrade()
	d.useWhatIsNew()
	d.rebootWithoutDisks()
	d.loseADiskWhileCopying()
	d.losePowerAndDate()
	d.rollBack()
	d.removePackage()
}

const (
	formerCommit, formerVersion = "4ac1d0cb", "0.4.0"

	documentsAreCopied = "equal ~ana/Documents /srv/signalbox/media; equal ~ana/Documents /media/ana/VFAT/archive --exclude /recipes\n"
	picturesAreCopied  = "equal ~ana/Pictures /media/ana/EXFAT/desk/Pictures\n"
)

// formerDeb is the package as that release built it, with its own units and scripts.
func formerDeb(t *testing.T) string {
	t.Helper()
	const name = "/signalbox_" + formerVersion + "_amd64.deb"
	dir, err := usercache.Dir("deb-"+formerCommit, func(dir string) error {
		source := t.TempDir()
		onHost(t, "git", "-C", "../..", "archive", "--output", source+"/source.tar", formerCommit)
		onHost(t, "tar", "-C", source, "-xf", source+"/source.tar")
		onHost(t, "make", "-C", source, "packages", "FORMATS=deb", "ARCHES=amd64", "VERSION=v"+formerVersion)
		onHost(t, "cp", source+"/dist/release"+name, dir)
		return nil
	})
	testkit.NoError(t, err)
	return dir + name
}

type desktop struct{ *bootedGuest }

// recipe is the first fenced block with the text in a page of the manual.
func (d desktop) recipe(page, text string) string {
	d.t.Helper()
	content, err := os.ReadFile("../../docs/" + page)
	testkit.NoError(d.t, err)
	for _, block := range regexp.MustCompile("(?ms)^```.*?\n(.*?)^```$").FindAllStringSubmatch(string(content), -1) {
		if strings.Contains(block[1], text) {
			return block[1]
		}
	}
	d.t.Fatalf("%s has no block with %q", page, text)
	return ""
}

func (d desktop) write(file, content string) {
	d.t.Helper()
	d.sh("install -D -m 644 /dev/stdin " + file + " <<'END'\n" + content + "END")
}

// edit does what `systemctl edit` does.
func (d desktop) edit(unit, lines string) {
	d.t.Helper()
	d.write("/etc/systemd/system/"+unit+".service.d/override.conf", lines)
	d.sh("systemctl daemon-reload")
}

func (d desktop) noUnitHasFailed(when string) {
	d.t.Helper()
	failed := d.sh("failed_units")
	d.t.Logf("failed units %s: [%s]", when, failed)
	if failed != "" {
		d.fail("units have failed %s", when)
	}
}

// runnerAnswers has the runner's program write a file and reply.
func (d desktop) runnerAnswers(question string) {
	d.t.Helper()
	d.sh("signalbox rooms say plaza '@helper " + question + "'")
	d.until("signalbox rooms tail plaza --last 3 --follow=false | grep -A2 '" + question + "' | grep 'The disk report is attached'")
}

func (d desktop) plugInAllDisks() {
	d.t.Helper()
	for _, disk := range []string{"ext4", "backup", "vfat", "exfat"} {
		d.plugIn(disk)
	}
	d.sh("mount /srv/signalbox; mount /backup; as_on_desktop vfat; as_on_desktop exfat")
}

// isSafe waits until Signalbox says so, and then has rsync check that.
func (d desktop) isSafe() {
	d.t.Helper()
	d.until("signalbox folders list --rescan >list; cat list; grep -q 'safe as of' list")
	d.sh(picturesAreCopied)
	d.until("signalbox policies show keep --rescan >list; cat list; grep -q '0 blocked, 0 due, 0 waiting' list")
	d.sh(documentsAreCopied)
}

func (d desktop) installFormerRelease() {
	d.sh("mount -o ro LABEL=given /mnt; bash /mnt/machine.sh; umount /mnt")
	d.noUnitHasFailed("after the first boot")
	d.plugInAllDisks()
	d.sh("apt-get install --yes /given/signalbox_" + formerVersion + "_amd64.deb")
	d.sh(d.recipe("install.md", "enable --now"), "http://127.0.0.1:7700/console/")

	d.sh("cp /var/lib/signalbox/daemon.token .\n" +
		strings.Replace(d.recipe("reference/daemon.md", "useradd"), "wss://signalbox.example.com", "ws://127.0.0.1:7700", 1))
	d.sh(`ana mkdir /media/ana/VFAT/archive
link desk >desk.link
ana signalbox daemon join "$(cat desk.link)" --content docs=/home/ana/Documents --start service
ana signalbox daemon join "$(link usb)" --content usb=/media/ana/VFAT/archive --start service
signalbox policies create keep --from desk --all --copies 3 --on nas:media --on usb --refresh --max-away 30d --enable --yes`)

	d.write("answer.sh", d.recipe("room-agents.md", "disks.txt"))
	d.sh("signalbox rooms create plaza\n" + d.recipe("room-agents.md", "signalbox-runner@helper"))
	d.runnerAnswers("before the upgrade")
	d.until(documentsAreCopied)
	d.same("versions", "5 v"+formerVersion)
}

func (d desktop) upgrade() {
	d.sh("cp /given/signalbox_9* .\n"+d.recipe("upgrades.md", "dpkg-deb"), "migrated without error")
	d.sh("dpkg -i signalbox_9*")
	d.same("versions", "5 v9.0.0")
	d.noUnitHasFailed("after the upgrade")

	// The same command starts a stopped daemon, and knows that ana has lingering on.
	d.sh(`ana systemctl --user stop signalbox-daemon-desk
ana signalbox daemon join "$(cat desk.link)" --start service 2>&1 | tee joined; test "$(grep -c linger joined)" = 0`, "runs as the service")
}

func (d desktop) useWhatIsNew() {
	d.sh("ana sudo signalbox folders add ~ana/Pictures --to /media/ana/EXFAT --max-away 30d --separate-disks")

	// A root in /home, which must open nothing else there.
	d.edit("signalbox-daemon", d.recipe("reference/daemon.md", "BindPaths"))
	d.sh(`install -d -o signalbox-daemon /home/family /home/family/recipes
echo 'flour, eggs, milk' >/home/family/recipes/pancakes.txt
printf '[[root]]\nid = "family"\nkind = "content"\npath = "/home/family"\n' >>/etc/signalbox/daemon.toml
systemctl restart signalbox-daemon`)
	d.same("ls /proc/$("+daemonPID+")/root/home", "family")
	d.until("signalbox jobs transfer nas recipes usb --yes --watch")
	d.sh("equal /home/family/recipes /media/ana/VFAT/archive/recipes")

	d.edit("signalbox", "[Service]\nReadWritePaths=/backup\n")
	d.sh(`printf '[backup]\ndir = "/backup"\n' >>/etc/signalbox/signalbox.toml
` + regexp.MustCompile(`.*systemctl edit.*`).ReplaceAllString(d.recipe("backups.md", "ReadWritePaths"), ""))
	d.isSafe()
}

// rebootWithoutDisks mounts all disks only when the services run.
func (d desktop) rebootWithoutDisks() {
	d.sh("eject vfat; eject exfat")
	d.shutDown()
	d.boot("utc")
	d.until("versions | grep -x '7 v9.0.0'")
	d.runnerAnswers("after the reboot")
	d.sh("echo 'Dear Mia' | ana tee Documents/letters/mia.txt Pictures/holiday/card.txt")
	d.same("find /srv/signalbox /backup /media/ana -mindepth 1", "")

	d.plugInAllDisks()
	d.isSafe()
	d.sh("signalbox backups create; ls /backup", ".db")
	d.noUnitHasFailed("after a reboot without the disks")

	// While the services run, every disk can be unmounted, and stays mounted in no sandbox.
	d.until("umount /srv/signalbox")
	d.sh("umount /backup")
	d.same("cat /proc/[0-9]*/mounts 2>/dev/null | grep '^/dev/sd.* ext4' || true", "")
	d.sh("mount /srv/signalbox; mount /backup; systemctl is-active signalbox-daemon")
}

// copyALargeFile returns when the copy to the exFAT has begun.
func (d desktop) copyALargeFile(name string) {
	d.sh("ana dd if=/dev/urandom of=Pictures/holiday/" + name + " bs=1M count=16 conv=fsync; sync; signalbox folders list --rescan")
	d.until("find /media/ana/EXFAT -name '*" + name + "*' | grep .")
}

func (d desktop) loseADiskWhileCopying() {
	d.copyALargeFile("first.mov")
	d.unplug("exfat")
	d.sh("umount --lazy /media/ana/EXFAT; rmdir /media/ana/EXFAT")
	d.plugIn("exfat")
	d.sh("as_on_desktop exfat")
	d.isSafe()
}

// losePowerAndDate is a power cut on a machine whose clock has no battery.
func (d desktop) losePowerAndDate() {
	d.copyALargeFile("second.mov")
	d.sh("signalbox rooms say plaza 'the last words'")
	d.pullThePlug()
	d.boot("2001-01-01")
	d.until("versions | grep -x '7 v9.0.0'")
	d.sh("signalbox rooms tail plaza --last 1 --follow=false", "the last words")
	d.until("signalbox status >list || true; cat list; grep -q 'clock is behind' list")
	d.runnerAnswers("with a wrong clock")
	d.plugInAllDisks()
	d.until(picturesAreCopied)

	d.sh("date --set @" + onHost(d.t, "date", "+%s"))
	d.until("signalbox status >list || true; cat list; grep -q '^version' list; ! grep -q 'clock is behind' list")
	d.isSafe()
	d.sh("signalbox audit verify; signalbox db check")
	d.noUnitHasFailed("after a power cut, with a wrong clock")
}

func (d desktop) rollBack() {
	confirmed := strings.NewReplacer(" rollback ", " rollback --yes ")
	d.sh("cd /etc/systemd/system; systemctl disable --now signalbox-daemon-*.service")
	d.sh(confirmed.Replace(d.recipe("upgrades.md", "systemctl stop signalbox\n")))
	d.sh(confirmed.Replace(d.recipe("upgrades.md", "systemctl stop signalbox-daemon\n")))
	for _, name := range []string{"desk", "usb"} {
		d.write("/tmp/rollback", strings.ReplaceAll(confirmed.Replace(d.recipe("upgrades.md", "--user")), "NAME", name))
		d.sh("ana sh -e /tmp/rollback")
	}
	d.sh("dpkg -i /given/signalbox_" + formerVersion + "_amd64.deb")
	d.sh("systemctl start signalbox signalbox-daemon; ana systemctl --user start signalbox-daemon-desk signalbox-daemon-usb")
	d.same("versions", "5 v"+formerVersion)

	d.runnerAnswers("after the rollback")
	d.sh("echo 'Dear Tom' | ana tee Documents/letters/tom.txt")
	d.until("signalbox policies show keep --rescan\n" + documentsAreCopied)
	d.noUnitHasFailed("after the rollback")
}

func (d desktop) removePackage() {
	d.sh("dpkg -i signalbox_9*")
	d.same("versions", "5 v9.0.0")
	d.t.Log(d.sh("dpkg --remove signalbox"))
	d.same("versions", "")
	d.shutDown()
	d.boot("utc")
	d.noUnitHasFailed("after the removal and a reboot")
	d.same("(systemctl list-units --all; ana systemctl --user list-units --all) | grep 'signalbox.*service' || true", "")
	d.plugInAllDisks()
	d.sh(documentsAreCopied + picturesAreCopied + "test -s /var/lib/signalbox/signalbox.db; test -s /etc/signalbox/secret.key")
}
