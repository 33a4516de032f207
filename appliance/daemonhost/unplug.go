package daemonhost

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"signalbox/appliance/kit/human"
)

// The states of a disk.
const (
	DiskAway = "away"
	DiskBusy = "busy"
	DiskIdle = "idle" // it can be unmounted and unplugged
)

// DiskStatus is a file system with roots. That of the daemon's data directory is left out, since it can never be unplugged.
type DiskStatus struct {
	Roots []string `json:"roots"`
	Path  string   `json:"path"` // of the first root
	State string   `json:"state"`
	Why   string   `json:"why"` // it is away or busy
}

// flushPatience is how long a status waits for a disk to write out what is cached.
const flushPatience = 5 * time.Second

// disks tells of each disk whether it can be unplugged. jobs is asked before and after the flush.
func (r *roots) disks(dataDir string, jobs func() (Status, error)) ([]DiskStatus, error) {
	out := []DiskStatus{}
	for _, disk := range r.byDisk() {
		s := DiskStatus{Path: disk[0].Path, State: DiskBusy}
		var away error
		for _, o := range disk {
			s.Roots = append(s.Roots, o.ID)
			away = cmp.Or(away, o.dir.CheckMounted())
		}
		if device, _ := disk[0].dir.Identity(); away == nil && liesOn(dataDir, device) {
			continue
		}
		var err error
		if away != nil {
			s.State, s.Why = DiskAway, away.Error()
		} else if s.Why, err = whyBusy(disk, jobs); err != nil {
			return nil, err
		} else if s.Why == "" {
			s.State = DiskIdle
		}
		out = append(out, s)
	}
	return out, nil
}

// byDisk groups the roots by their device. Those that were away at the start have none, and form one group.
func (r *roots) byDisk() (disks [][]opened) {
	for _, o := range r.list {
		i := slices.IndexFunc(disks, func(disk []opened) bool { return disk[0].dir.SameFilesystem(o.dir) })
		if i < 0 {
			i, disks = len(disks), append(disks, nil)
		}
		disks[i] = append(disks[i], o)
	}
	return disks
}

// whyBusy is "" if there was no work before or after a flush of the disk, and nothing but the flush has touched it meanwhile.
func whyBusy(disk []opened, jobs func() (Status, error)) (string, error) {
	before, err := jobs()
	if why := before.work(); err != nil || why != "" {
		return why, err
	}
	uses := release(disk)
	if why := flush(disk[0]); why != "" {
		return why, nil
	}
	device, _ := disk[0].dir.Identity()
	if release(disk) != uses {
		return "the daemon is listing or scrubbing its files", nil
	}
	if why := openOn(device); why != "" {
		return why, nil
	}
	after, err := jobs()
	return after.work(), err
}

// work names what the daemon has yet to do on any of its disks.
func (s Status) work() string {
	working := slices.DeleteFunc(slices.Clone(s.Jobs), func(j JobStatus) bool { return j.rests })
	switch {
	case len(working) > 0:
		return "the daemon has " + human.Count(len(working), "open job")
	case len(s.Closing) > 0:
		return "the working files of an ended job are being removed"
	case len(s.Reading) > 0:
		return "new content is being hashed"
	}
	return ""
}

// release closes the idle handles of the roots, and returns how often they were used.
func release(disk []opened) (uses uint64) {
	for _, o := range disk {
		uses += o.dir.Release()
	}
	return uses
}

// flush says why the disk may still have something to write. It uses a handle of its own, which does not count as a use.
func flush(o opened) string {
	done := make(chan error, 1)
	go func() { // a flush cannot be interrupted, so this may outlast the request
		dir, err := openDir("root "+o.ID, o.Path, nil)
		if err == nil {
			err = dir.FlushDisk()
			_ = dir.Close()
		}
		done <- err
	}()
	select {
	case err := <-done:
		if err != nil {
			return "it could not be flushed: " + err.Error()
		}
		return ""
	case <-time.After(flushPatience):
		return "cached data is still being written"
	}
}

// openOn asks the kernel what this process has open on a device, and names one such file; "" if there is none.
func openOn(device uint64) string {
	const descriptors = "/proc/self/fd"
	list, err := os.ReadDir(descriptors)
	if err != nil {
		return "the daemon's open files cannot be listed: " + err.Error()
	}
	for _, e := range list {
		if fd := filepath.Join(descriptors, e.Name()); liesOn(fd, device) {
			name, _ := os.Readlink(fd) // it may be closed by now
			return "the daemon is reading or writing " + name
		}
	}
	return ""
}

func liesOn(path string, device uint64) bool {
	var st unix.Stat_t
	return unix.Stat(path, &st) == nil && uint64(st.Dev) == device
}
