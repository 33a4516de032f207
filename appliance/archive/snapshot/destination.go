package snapshot

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/pathrule"
)

const (
	namedDir = beneath.ControlDir + "/backups"
	timeName = "2006-01-02T150405Z" // has no character that FAT refuses
)

// Dir is the directory below the root that has a backup's own files.
func Dir(name string) string {
	if name == "" {
		return beneath.ControlDir + "/backup"
	}
	return join(namedDir, name)
}

// HistoryDir has the contents that the plain copy does not show, each under the time of a snapshot and its path in that.
func HistoryDir(name string) string { return areaDir(name, "history") }

func areaDir(name, area string) string {
	if name == "" {
		return join(beneath.ControlDir, area)
	}
	return join(Dir(name), area)
}

func checkName(name string) error {
	if name != "" && (strings.Contains(name, "/") || pathrule.Check(name) != nil) {
		return fmt.Errorf("name: %q is not a name for a directory", name)
	}
	return nil
}

// Names lists the backups in a root, in order.
func Names(root *beneath.Root) (names []string, err error) {
	if _, err := root.Lstat(Dir("")); err == nil {
		names = append(names, "")
	} else if !beneath.IsNotFound(err) {
		return nil, err
	}
	err = root.ReadDir(namedDir, func(e beneath.Entry) error {
		if e.Type.IsDir() && checkName(e.Name) == nil {
			names = append(names, e.Name)
		}
		return nil
	})
	if slices.Sort(names); beneath.IsNotFound(err) {
		return names, nil
	}
	return names, err
}

// destination says where the files of one backup lie.
type destination struct {
	disk *beneath.Root
	name string

	recordsDir, treesDir, incomingDir, historyDir, setAsideDir string
	stampsFile, lockFile, claimsFile                           string
	// leavingDir has an empty file for each snapshot, by its number, of which the plain copy may still show files that it should not.
	leavingDir string
}

func newDestination(root *beneath.Root, name string) destination {
	dir := Dir(name)
	return destination{disk: root, name: name, recordsDir: dir + "/snapshots", treesDir: dir + "/trees", incomingDir: dir + "/incoming",
		historyDir: HistoryDir(name), setAsideDir: areaDir(name, "set-aside"), stampsFile: dir + "/stamps", lockFile: dir + "/lock",
		claimsFile: dir + "/claims", leavingDir: dir + "/leaving"}
}

func (d destination) recordPath(name recordName) string { return join(d.recordsDir, string(name)) }

func (d destination) leavingFile(number uint64) string { return join(d.leavingDir, fmt.Sprint(number)) }

// dated is the directory for one time in an area.
func dated(area string, at time.Time) string { return join(area, at.UTC().Format(timeName)) }
