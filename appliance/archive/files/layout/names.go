package layout

import (
	"fmt"
	"path"
	"strconv"
	"strings"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/wire/valid"
)

// The names of archive 7.1, relative to a root or to a job directory.
const (
	Jobs         = "jobs"
	Payload      = "payload"
	Aux          = "aux"
	ManifestFile = "manifest.json"
	MarkerFile   = "ready.json"
	Metainfo     = Aux + "/metainfo"
	Fragments    = Aux + "/fragments"
	work         = beneath.ControlDir + "/work"
	trash        = beneath.ControlDir + "/trash"
)

// dirMode keeps other users out of what is made here.
const dirMode = 0o700

// JobDir returns the path of a job directory in an outbox or receive root. attempt is the step_attempt of STAGE.
func JobDir(jobID string, attempt uint32) string {
	return fmt.Sprintf("%s/%s-%d", Jobs, jobID, attempt)
}

// ProbeName returns the path of a route's probe file in the source's outbox root.
func ProbeName(routeID string) string { return beneath.ControlDir + "/route-" + routeID + ".probe" }

// MaxProbe is the most bytes of a probe file.
const MaxProbe = 1 << 10

// WorkDir returns the path of a job's work area in a content root.
func WorkDir(jobID string) string { return work + "/" + jobID }

// TrashDir returns the path of a job's released content in a content root.
func TrashDir(jobID string) string { return trash + "/" + jobID }

// PayloadName returns the name of a file's payload in the job directory.
func PayloadName(index uint32) string { return valid.PayloadName(index) }

// ParseJobDir reads the last component of a job directory's path.
func ParseJobDir(name string) (jobID string, attempt uint32, ok bool) {
	jobID, number, _ := strings.CutLast(name, "-")
	if !valid.IsUUID(jobID) {
		return "", 0, false
	}
	n, err := strconv.ParseUint(number, 10, 32)
	if err != nil || n == 0 || strconv.FormatUint(n, 10) != number {
		return "", 0, false
	}
	return jobID, uint32(n), true
}

// CreateJobDir makes an empty job directory. One that exists is PATH_CONFLICT.
func CreateJobDir(root *beneath.Root, dir string) error {
	if _, err := root.MkdirAll(Jobs, 0o755); err != nil {
		return err
	}
	for _, name := range []string{dir, dir + "/" + Payload} {
		if err := root.Mkdir(name, dirMode); err != nil {
			return err
		}
	}
	_, err := MakeAux(root, dir)
	return err
}

// JobDirs lists the paths of a job's directories in a root, whatever is in them.
func JobDirs(root *beneath.Root, jobID string) (dirs []string, err error) {
	err = list(root, Jobs, func(name string) error {
		if id, _, _ := ParseJobDir(name); id == jobID {
			dirs = append(dirs, path.Join(Jobs, name))
		}
		return nil
	})
	return dirs, err
}
