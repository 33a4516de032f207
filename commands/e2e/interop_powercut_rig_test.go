//go:build interop

package e2e

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/files/beneath/beneathtest"
)

// cutBinary is the program whose power is cut. SIGNALBOX_CUT_BINARY names another, such as a release that is known to fail.
func cutBinary(t *testing.T) string {
	if other := os.Getenv("SIGNALBOX_CUT_BINARY"); other != "" {
		return other
	}
	return buildBinary(t)
}

// cutMachine is a process with its disks.
type cutMachine struct {
	stoppable
	disks []*beneathtest.Disk
}

// cut leaves the machine as it boots after a power cut. The process dies first, so that it cannot react.
func (m cutMachine) cut() {
	m.kill(0)
	for _, d := range m.disks {
		d.Cut()
	}
	for _, d := range m.disks {
		d.Remount()
	}
}

// onOwnDisk moves a server that has not started yet to a disk. Its log stays outside.
func (p *process) onOwnDisk(kind string) cutMachine {
	disk := beneathtest.NewDisk(p.t, kind, appliancetest.ShortDir(p.t))
	testkit.NoError(p.t, os.Symlink(filepath.Join(p.dir, "notify"), filepath.Join(disk.Dir, "notify")))
	disk.Sync()
	p.dir = disk.Dir
	p.args = append(p.args, "--agent-disk-free-warning=0")
	return cutMachine{p, []*beneathtest.Disk{disk}}
}

// cutWorld is a server and two daemons. A daemon's database and each of its roots have a disk of their own, so that the sync of one
// cannot save another.
type cutWorld struct {
	*archiveLoop
	server, source, target cutMachine
	targetContent          *beneathtest.Disk
}

func newCutWorld(t *testing.T, binary, kind string) *cutWorld {
	w := &cutWorld{archiveLoop: &archiveLoop{t: t, control: newProcess(t, binary)}}
	w.control.args = append(quickArchive(), quickCommands()...)
	w.server = w.control.onOwnDisk(kind)
	w.control.start()
	w.nas, w.source = daemonOnDisks(w.control, binary, "nas", kind, "outbox")
	w.vault, w.target = daemonOnDisks(w.control, binary, "vault", kind, "receive")
	w.targetContent = w.target.disks[0]
	w.nas.start()
	w.vault.start()
	w.must("routes create way --from nas --to vault --kind relayed --wait 2m")
	return w
}

func daemonOnDisks(control *process, binary, name, kind, routeRoot string) (*daemonProcess, cutMachine) {
	d := bareMachine(control.t, control, name)
	d.binary = binary
	m := cutMachine{stoppable: d}
	for _, dir := range []string{"content", "state", routeRoot} {
		m.disks = append(m.disks, beneathtest.NewDisk(d.t, kind, d.path(dir, "")))
	}
	d.setUp(control, nil, "--listen", "off")
	return d, m
}

// run runs a command line, and returns what a user would see.
func (w *cutWorld) run(line string) (string, error) {
	out, err := w.control.withPassphrase(w.t.Context(), strings.Fields(line)...).CombinedOutput()
	return string(out), err
}

func (w *cutWorld) must(line string) string {
	w.t.Helper()
	out, err := w.run(line)
	if err != nil {
		w.t.Fatalf("signalbox %s: %v\n%s", line, err, out)
	}
	return out
}

const cutFiles, cutFileBytes = 10, 800 << 10

// folder puts a folder on the source's disk, and returns a copy of it that no cut reaches.
func (w *cutWorld) folder(name string) (original string) {
	original = filepath.Join(w.t.TempDir(), name)
	testkit.NoError(w.t, os.MkdirAll(filepath.Join(original, "deep/empty"), 0o755), os.Symlink("../0", filepath.Join(original, "deep/link")))
	content := make([]byte, cutFileBytes)
	for i := range cutFiles {
		testkit.Must(rand.Read(content))
		testkit.NoError(w.t, os.WriteFile(filepath.Join(original, fmt.Sprint(i)), content, 0o644))
	}
	w.rsync(original, w.nas, "-a")
	w.source.disks[0].Sync()
	testkit.Eventually(w.t, "the source lists "+name, func() bool { return w.resource(name) != "" })
	return original
}

func (w *cutWorld) rsync(folder string, to *daemonProcess, flags string) string {
	w.t.Helper()
	out, err := exec.Command("rsync", flags, folder, to.path("content", "")).CombinedOutput()
	if err != nil {
		w.t.Fatalf("rsync: %v\n%s", err, out)
	}
	return string(out)
}

// intact has rsync compare a folder with the original, by checksums.
func (w *cutWorld) intact(original string, at *daemonProcess) {
	w.t.Helper()
	if differences := w.rsync(original, at, "-rlcni"); differences != "" {
		w.t.Errorf("%s differs from the original:\n%s", at.name, differences)
	}
}

// transfer copies a folder, and returns the job.
func (w *cutWorld) transfer(name string) string {
	w.t.Helper()
	w.must("jobs transfer nas " + name + " vault --keep-free 1MiB --yes --watch")
	var page struct{ Items []struct{ ID string } }
	w.ask("GET", "/jobs?operation=transfer", nil, &page)
	return page.Items[0].ID
}

// awaitEviction returns the eviction of a folder once it is in one of the states.
func (w *cutWorld) awaitEviction(name string, states ...string) (found loopEviction) {
	w.t.Helper()
	if !testkit.Within(2*testkit.Timeout, func() bool {
		pause(w.t.Context())
		all := w.evictions("")
		if i := slices.IndexFunc(all, func(e loopEviction) bool { return e.Title == name }); i >= 0 {
			found = all[i]
		}
		return slices.Contains(states, found.State)
	}) {
		w.t.Fatalf("the eviction is not %v:\n%s", states, w.must("jobs show "+found.ID))
	}
	return found
}

func (w *cutWorld) emptyTrash() {
	w.t.Helper()
	if left, _ := filepath.Glob(w.nas.path("content", ".archive-control/trash/*/*/*")); len(left) > 0 {
		w.t.Errorf("%d purged names are back in the trash, such as %s", len(left), left[0])
	}
}

// pendingPurge evicts the source of a job, and stops its daemon so that the purge has to wait.
func (w *cutWorld) pendingPurge(name, job string) (eviction string) {
	w.t.Helper()
	w.must("jobs evict " + job + " --retention 10s --yes")
	testkit.Eventually(w.t, "the source is released", func() bool { return w.awaitEviction(name, "waiting").RetainUntil != nil })
	w.nas.stop()
	return w.awaitEviction(name, "waiting").ID
}
