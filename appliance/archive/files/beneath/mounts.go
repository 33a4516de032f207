package beneath

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"signalbox/appliance/archive/files/pathrule"
)

// Mounts lists the mount points below the root, by their names in it. It reads the mount table, because device numbers do not show
// bind mounts. Without /proc it finds none.
func (r *Root) Mounts() (inside []string, err error) {
	table, err := readMountTable()
	top := resolvedDir(r.dir)
	for _, point := range mountPoints(table) {
		if name, ok := strings.CutPrefix(point, top); ok {
			inside = append(inside, pathrule.Spell(name))
		}
	}
	return inside, err
}

// resolvedDir is a directory as the mount table names it, with a slash at the end.
func resolvedDir(dir string) string {
	if resolved, err := filepath.EvalSymlinks(dir); err == nil {
		dir = resolved
	}
	return strings.TrimSuffix(dir, "/") + "/"
}

var mountEscapes = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// readMountTable returns an empty one without /proc.
func readMountTable() (string, error) {
	table, err := os.ReadFile("/proc/self/mountinfo")
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return "", nil
	}
	return string(table), err
}

func mountPoints(table string) []string { return slices.Sorted(maps.Keys(volumes(table))) }

// volumes parses mountinfo, and names the storage behind each mount point. Bind mounts and btrfs subvolumes of one file system get
// one name, and so do the datasets of a ZFS pool. It skips automount triggers, which stay when their disk is gone.
func volumes(table string) map[string]string {
	byPoint := map[string]string{}
	for line := range strings.Lines(table) {
		fields := strings.Split(line, " ")
		if len(fields) <= 5 || strings.Contains(line, " - autofs ") {
			continue
		}
		volume := fields[2]
		if _, rest, isZFS := strings.Cut(line, " - zfs "); isZFS {
			dataset, _, _ := strings.Cut(rest, " ")
			pool, _, _ := strings.Cut(dataset, "/")
			volume = "zfs " + pool
		}
		byPoint[mountEscapes.Replace(fields[4])] = volume // a later mount hides an earlier one
	}
	return byPoint
}

// ForeignMounts lists the mount points below the root that lead to other storage than the root's, by their names in it, in order.
func (r *Root) ForeignMounts() ([]string, error) {
	table, err := readMountTable()
	return foreignMounts(table, resolvedDir(r.dir)), err
}

func foreignMounts(table, top string) (names []string) {
	byPoint, own := volumes(table), ""
	for _, point := range slices.Sorted(maps.Keys(byPoint)) { // the root's own mount is the last of those above it
		if strings.HasPrefix(top, strings.TrimSuffix(point, "/")+"/") {
			own = byPoint[point]
		} else if name, inside := strings.CutPrefix(point, top); inside && byPoint[point] != own {
			names = append(names, pathrule.Spell(name))
		}
	}
	return names
}

// MountedAt gives the device of a mount point below the root, and whether its disks may belong to another machine.
func (r *Root) MountedAt(name string) (device uint64, remote bool) {
	dir := pathrule.Raw(r.Path(name))
	return deviceOf(dir), mayBeRemote(dir)
}

// MountIdentities identifies what is mounted at each mount point below the root that is not skipped, and under "" the mount that the
// root lies on. An identity outlasts a reboot. Two disks get the same one only if their file system does not date its directories.
func (r *Root) MountIdentities(skip func(name string) bool) (map[string]string, error) {
	table, err := readMountTable()
	if err != nil {
		return nil, err
	}
	top, points := resolvedDir(r.dir), map[string]string{}
	for _, point := range mountPoints(table) { // the root's own mount is the last of those above it
		if strings.HasPrefix(top, strings.TrimSuffix(point, "/")+"/") {
			points[""] = point
		} else if name, inside := strings.CutPrefix(point, top); inside && !skip(pathrule.Spell(name)) {
			points[pathrule.Spell(name)] = point
		}
	}
	identities := map[string]string{}
	for name, point := range points {
		fd, err := unix.Open(point, oPath|unix.O_CLOEXEC, 0)
		if err != nil {
			continue
		}
		var fs unix.Statfs_t
		if unix.Fstatfs(fd, &fs) == nil {
			identities[name] = fmt.Sprintf("type %x", uint32(fs.Type))
			if slices.Contains(keepsInodes, uint32(fs.Type)) && ownCache(fd) == "" { // a RAM disk is born at each boot
				identities[name] += fmt.Sprintf(" born %d", birth(fd))
			}
		}
		unix.Close(fd)
	}
	return identities, nil
}
