package beneath

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"signalbox/appliance/archive/files/pathrule"
)

// Mounts lists the mount points below the root, by their names in it, and those of the branches of its mergerfs pool, by
// their absolute paths. It reads the mount table, because device numbers do not show bind mounts. Without /proc it finds none.
func (r *Root) Mounts() (inside, branches []string, err error) {
	table, err := os.ReadFile("/proc/self/mountinfo")
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}
	top := resolvedDir(r.dir)
	pool := filepath.SplitList(r.poolOption("srcmounts"))
	for i := range pool {
		pool[i] = resolvedDir(pool[i])
	}
	for _, point := range mountPoints(string(table)) {
		if name, ok := strings.CutPrefix(point, top); ok {
			inside = append(inside, pathrule.Spell(name))
		}
		if slices.ContainsFunc(pool, func(branch string) bool { return strings.HasPrefix(branch, point+"/") }) {
			branches = append(branches, pathrule.Spell(point))
		}
	}
	return inside, branches, nil
}

// resolvedDir is a directory as the mount table names it, with a slash at the end.
func resolvedDir(dir string) string {
	if resolved, err := filepath.EvalSymlinks(dir); err == nil {
		dir = resolved
	}
	return strings.TrimSuffix(dir, "/") + "/"
}

var mountEscapes = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// mountPoints parses mountinfo. It skips automount triggers, which stay when their disk is gone.
func mountPoints(table string) (points []string) {
	for line := range strings.Lines(table) {
		fields := strings.Split(line, " ")
		if len(fields) > 5 && !strings.Contains(line, " - autofs ") {
			points = append(points, mountEscapes.Replace(fields[4]))
		}
	}
	slices.Sort(points)
	return slices.Compact(points)
}
