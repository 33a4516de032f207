package migrate

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/snapshot"
)

// This file reads the formats of the earlier releases.

const (
	trashDir    = beneath.ControlDir + "/trash"
	logsDir     = beneath.ControlDir + "/versions"
	originsFile = beneath.ControlDir + "/origins.json"
	rootsFile   = beneath.ControlDir + "/source-roots.json"
	linksFile   = beneath.ControlDir + "/links.json"
	// retiredDir has those of the last four that were migrated. Nothing reads them again.
	retiredDir = beneath.ControlDir + "/migrated"

	added, replaced, deleted = "added", "replaced", "deleted"
	repaired                 = "repaired" // the trash has what another program had written
)

var oldFiles = []string{logsDir, rootsFile, linksFile, originsFile}

type old struct {
	logs      map[string][]*log      // by directory, the oldest first
	origins   map[string]*origin     // by path
	rootAttrs map[string][]rootAttrs // by source, like links
	links     map[string][]*link
}

// log is what one job did to a folder. Its paths are below that.
type log struct {
	name               string
	Job                string
	At                 time.Time
	Folder             string // its path at that time
	First              bool   // the job made the folder
	Complete           bool   // it lists the directories
	Changes            []change
	Directories, Files []struct {
		Path string
		Was  *attrs // nil: the job made the directory
	}
}

type change struct {
	Path, Kind string
	SHA256     string // of the old version, if that is known
	Lost       string // of the version that another program had overwritten or removed before the job
}

// isVersion reports whether what lies in the trash is what the folder had before the change.
func (c change) isVersion(e *snapshot.Entry) bool {
	return (c.Kind == replaced || c.Kind == deleted) && c.Lost == "" && (c.SHA256 == "" || c.SHA256 == fileOf("", e).Hash.String())
}

type attrs struct {
	Mode, UID, GID uint32
	Mtime          time.Time
}

// onto leaves the extended attributes, of which no history was kept.
func (a attrs) onto(to *snapshot.Attrs) {
	to.Mode, to.UID, to.GID, to.MtimeSec, to.MtimeNsec = a.Mode, a.UID, a.GID, a.Mtime.Unix(), uint32(a.Mtime.Nanosecond())
}

// origin is what the server has reported of a folder's source.
type origin struct {
	Path, Daemon   string
	SourceRoot     string    `json:"source_root_id"`
	SourceRootPath string    `json:"source_root_path"`
	HeldSince      time.Time `json:"held_since"`
	Absences       []*absence
}

// absence is a time in which the source lacked a folder, or had only some empty directories of it.
type absence struct {
	Since, Until time.Time
	Evicted      bool
	Directories  []struct {
		Path      string
		Ownership attrs
		Mtime     time.Time
	}
}

type rootAttrs struct {
	Since time.Time
	attrs
}

// link is a hard link between two folders, or a symbolic link at the top.
type link struct {
	Path         string
	SameAs       string `json:"same_as"`
	Target       string `json:"link_text"`
	Symlink      attrs
	Since, Until time.Time
}

func logDirOf(folder string) string { return fmt.Sprintf("%.16x", sha256.Sum256([]byte(folder))) }

// read leaves out the files that are damaged, and returns the error of the first.
func (o *old) read(root *beneath.Root) (damage error) {
	var origins struct{ Entries []*origin }
	isBad := func(o *origin) bool { return o == nil || pathrule.CheckSpelled(o.Path) != nil }
	damage = cmp.Or(readJSON(root, originsFile, &origins, func() bool { return !slices.ContainsFunc(origins.Entries, isBad) }),
		readJSON(root, rootsFile, &o.rootAttrs, nil), readJSON(root, linksFile, &o.links, nil))
	o.origins, o.logs = map[string]*origin{}, map[string][]*log{}
	for _, entry := range slices.DeleteFunc(origins.Entries, isBad) {
		o.origins[entry.Path] = entry
	}
	dirs, err := list(root, logsDir, true)
	damage = cmp.Or(damage, err)
	for _, dir := range dirs {
		names, err := list(root, path.Join(logsDir, dir), false)
		o.logs[dir], damage = nil, cmp.Or(damage, err) // an adopted folder has only a state
		for _, name := range slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".json") }) {
			l := &log{name: name}
			if err := readJSON(root, path.Join(logsDir, dir, name), l, l.isValid); err != nil {
				damage = cmp.Or(damage, err)
				continue
			}
			l.At, o.logs[dir] = l.At.UTC(), append(o.logs[dir], l)
		}
	}
	return damage
}

// isValid holds a log against its name too, so that a damaged job or time cannot hide versions.
func (l *log) isValid() bool {
	isBad := func(c change) bool {
		return !slices.Contains([]string{added, replaced, deleted, repaired}, c.Kind) || c.Path != "" && pathrule.CheckSpelled(c.Path) != nil
	}
	return l.name == l.At.UTC().Format("20060102T150405.000000Z")+"-"+l.Job+".json" && pathrule.CheckSpelled(l.Folder) == nil &&
		!slices.ContainsFunc(l.Changes, isBad)
}

// readJSON leaves the value as it is if there is no such file.
func readJSON(root *beneath.Root, name string, into any, isValid func() bool) error {
	text, err := root.ReadFile(name, 256<<20)
	if beneath.IsNotFound(err) {
		return nil
	}
	if err == nil && (json.Unmarshal(text, into) != nil || isValid != nil && !isValid()) {
		err = fmt.Errorf("%s is damaged; move it away, and the old versions are found without it", root.Path(name))
	}
	return err
}

// list returns the directories, or else the other names, of a directory that need not exist.
func list(root *beneath.Root, dir string, wantDirs bool) (names []string, err error) {
	err = root.ReadDir(dir, func(e beneath.Entry) error {
		if e.Type.IsDir() == wantDirs {
			names = append(names, e.Name)
		}
		return nil
	})
	if slices.Sort(names); beneath.IsNotFound(err) {
		return nil, nil
	}
	return names, err
}

// job is a refresh that has a trash.
type job struct {
	id             string
	part           *part // nil: its trash is empty
	began, retired time.Time
	entries        map[string]*snapshot.Entry // of its trash
	versions       []*version
}

func (j *job) trash() string { return path.Join(trashDir, j.id) }

func (j *job) history() string {
	return path.Join(snapshot.HistoryDir(j.part.Name), j.began.Format("2006-01-02T150405Z-")+j.id)
}

func listJobs(root *beneath.Root) (map[string]*job, error) {
	names, err := list(root, trashDir, true)
	jobs := map[string]*job{}
	for _, name := range names {
		id, malformed := uuid.Parse(name)
		mark, err := root.Lstat(path.Join(trashDir, name, beneath.ControlDir, "refresh"))
		if malformed != nil || beneath.IsNotFound(err) { // evictions have no mark, and the refreshes of later releases another
			continue
		} else if err != nil {
			return nil, err
		}
		at := mark.Mtime().UTC()
		if id.Version() == 7 { // unlike an mtime, it survives a copy of the disk
			at = time.Unix(id.Time().UnixTime()).UTC()
		}
		jobs[name] = &job{id: name, began: at, retired: at, entries: map[string]*snapshot.Entry{}}
	}
	return jobs, err
}

// stated is an entry of a folder as jobs have left it, whatever other programs have done since.
type stated struct {
	Hash           snapshot.Hash
	Size           uint64
	Seconds        int64
	MissingMicros  int64 // when a job found it gone from the copy
	Nanos          uint32
	Mode, UID, GID uint32
	PathBytes      uint16
	Kind           uint8 // 0: a file; 1: a symbolic link; 2: a directory
}

// readState is nil for a state that is missing, damaged, or older than the newest log. States were not flushed, so all that is ordinary.
func readState(root *beneath.Root, folder, newestLog string) (map[string]*stated, error) {
	file, err := root.Open(path.Join(logsDir, logDirOf(folder), "state"))
	if beneath.IsNotFound(err) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer file.Close()
	state, err := decodeState(io.NewSectionReader(file, 0, math.MaxInt64), newestLog)
	if _, ofDisk := errors.AsType[*beneath.Error](err); ofDisk {
		return nil, err
	}
	return state, nil
}

func decodeState(from io.Reader, newestLog string) (map[string]*stated, error) {
	unzipped, err := gzip.NewReader(from)
	if err != nil {
		return nil, err
	}
	in, state := bufio.NewReader(unzipped), map[string]*stated{}
	var header struct{ Log string }
	if line, err := in.ReadSlice('\n'); json.Unmarshal(line, &header) != nil || header.Log < newestLog {
		return nil, err
	}
	for {
		s := &stated{}
		if err := binary.Read(in, binary.BigEndian, s); err == io.EOF {
			return state, nil
		} else if err != nil {
			return nil, err
		}
		name := make([]byte, s.PathBytes)
		if _, err := io.ReadFull(in, name); err != nil {
			return nil, err
		}
		if s.MissingMicros == 0 {
			state[string(name)] = s
		}
	}
}
