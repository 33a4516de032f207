// Package versions keeps track of the old versions that refreshes leave in their trash (archive 7.7). Its logs are files beside
// the trash, so that versions outlive the databases of the daemon and the server.
package versions

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/layout"
	"signalbox/appliance/archive/files/pathrule"
)

const (
	logsDir = beneath.ControlDir + "/versions"
	// stamp begins the name of a log. It sorts by time, and has no character that FAT refuses.
	stamp  = "20060102T150405.000000Z"
	maxLog = 256 << 20
)

// Kind is what a job did to a path.
type Kind string

// The kinds.
const (
	Added    Kind = "added"
	Replaced Kind = "replaced"
	Deleted  Kind = "deleted"
	// Repaired: another program had overwritten the file. What it wrote is kept, but never was the folder's state.
	Repaired Kind = "repaired"
)

// Change is one file of a log.
type Change struct {
	Path   string `json:"path"` // below the folder's top
	Kind   Kind   `json:"kind"`
	SHA256 string `json:"sha256,omitempty"` // of the old version, if that is known
	// Lost is the digest of the version that another program had overwritten or removed before the job.
	Lost string `json:"lost,omitempty"`
	// Corrupt: a scrub had found the file so before the job, and SHA256 is the digest that it should have had.
	Corrupt bool `json:"corrupt,omitempty"`
	// Linked: the old version has stayed a hard link to a file that users may write to.
	Linked bool `json:"linked,omitempty"`
}

// Attributes are the mode, owner and time of a file or directory.
type Attributes struct {
	Mode  uint32    `json:"mode"` // as chmod takes it
	UID   uint32    `json:"uid"`
	GID   uint32    `json:"gid"`
	Mtime time.Time `json:"mtime"`
	// ACLBits are those of Mode that would give somebody too much without the ACL, of which a log has no copy.
	ACLBits uint32 `json:"acl_bits,omitempty"`
}

// AttributesOf returns those of a file on disk.
func AttributesOf(st beneath.Stat) Attributes {
	return Attributes{Mode: st.UnixMode & 0o7777, UID: st.UID, GID: st.GID, Mtime: st.Mtime()}
}

// Equal ignores the time zones.
func (a Attributes) Equal(b Attributes) bool {
	return a.Mode == b.Mode && a.UID == b.UID && a.GID == b.GID && a.Mtime.Equal(b.Mtime)
}

// Former is what a directory, or a file that kept its bytes, was before a job.
type Former struct {
	Path string      `json:"path"`          // below the folder's top
	Was  *Attributes `json:"was,omitempty"` // nil: the job made the directory
}

// Formers has the Was of each Former by its path.
type Formers map[string]*Attributes

func formersByPath(list []Former) Formers {
	all := Formers{}
	for _, f := range list {
		all[f.Path] = f.Was
	}
	return all
}

// set enters the attributes of was, unless is still has them. is may be nil.
func (all Formers) set(was, is *Entry) {
	former := was.Attributes
	if journaled := all[was.Path]; journaled != nil { // a state knows no ACLs
		former.ACLBits = journaled.ACLBits
	}
	if is != nil && former.ACLBits == 0 && is.Attributes.Equal(former) {
		delete(all, was.Path)
		return
	}
	all[was.Path] = &former
}

// Sorted lists them as a log does.
func (all Formers) Sorted() (list []Former) {
	for _, below := range slices.Sorted(maps.Keys(all)) {
		list = append(list, Former{Path: below, Was: all[below]})
	}
	return list
}

// Log is what one job did to a folder.
type Log struct {
	Job    string    `json:"job"`
	At     time.Time `json:"at"`
	Folder string    `json:"folder"` // its path below the root at that time
	// First: the job made the folder. Its files are not listed.
	First   bool     `json:"first,omitempty"`
	Changes []Change `json:"changes,omitempty"`
	// Complete: the next two lists were recorded. Earlier releases logged only Changes.
	Complete    bool     `json:"complete,omitempty"`
	Directories []Former `json:"directories,omitempty"` // that the job made, changed or removed
	Files       []Former `json:"files,omitempty"`       // whose attributes it changed in place
}

// Trashed is where the old version of a change lies below the root, until it expires.
func (l *Log) Trashed(c Change) string { return path.Join(layout.TrashDir(l.Job), l.Folder, c.Path) }

func dirOf(folder string) string {
	return fmt.Sprintf("%s/%.16x", logsDir, sha256.Sum256([]byte(folder)))
}

func (l *Log) name() string { return l.At.UTC().Format(stamp) + "-" + l.Job + ".json" }

// Write stores a log of a folder, unless its job has one.
func Write(root *beneath.Root, folder string, l *Log) error {
	dir := dirOf(folder)
	names, err := namesIn(root, dir)
	if err != nil || slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, l.Job+".json") }) {
		return err
	}
	text, err := json.Marshal(l)
	if err != nil {
		return err
	}
	if err := makeDir(root, dir); err != nil {
		return err
	}
	_, err = layout.WriteAtomic(root, path.Join(dir, l.name()), text)
	return err
}

func makeDir(root *beneath.Root, dir string) error {
	created, err := root.MkdirAll(dir, 0o700)
	for i := 0; err == nil && i < len(created); i++ {
		_, err = root.SyncDir(path.Dir(created[i]))
	}
	return err
}

// namesIn lists the logs in a directory, the oldest first.
func namesIn(root *beneath.Root, dir string) (names []string, err error) {
	err = root.ReadDir(dir, func(e beneath.Entry) error {
		if strings.HasSuffix(e.Name, ".json") {
			names = append(names, e.Name)
		}
		return nil
	})
	if beneath.IsNotFound(err) {
		return nil, nil
	}
	slices.Sort(names)
	return names, err
}

// read refuses a log that would lead out of its job's trash, since expiry removes what logs name.
func read(root *beneath.Root, name string) (*Log, error) {
	text, err := root.ReadFile(name, maxLog)
	if err != nil {
		return nil, err
	}
	l := &Log{}
	if json.Unmarshal(text, l) != nil || !l.valid() {
		return nil, &beneath.Error{Code: beneath.ReadError, Op: beneath.OpRead, Path: name,
			Err: fmt.Errorf("this log of versions is damaged; move it away, and its versions are found in the trash without it")}
	}
	return l, nil
}

func (l *Log) valid() bool {
	leadsOut := func(below string) bool { return below != "" && pathrule.CheckSpelled(l.Folder+"/"+below) != nil }
	return uuid.Validate(l.Job) == nil && pathrule.CheckSpelled(l.Folder) == nil &&
		!slices.ContainsFunc(l.Changes, func(c Change) bool { return leadsOut(c.Path) }) &&
		!slices.ContainsFunc(l.Directories, func(d Former) bool { return leadsOut(d.Path) })
}

// History returns the logs of a folder, the oldest first.
func History(ctx context.Context, root *beneath.Root, folder string) ([]*Log, error) {
	names, err := namesIn(root, dirOf(folder))
	if err != nil {
		return nil, err
	}
	logs, logged := []*Log{}, map[string]bool{}
	for _, name := range names {
		l, err := read(root, path.Join(dirOf(folder), name))
		if err != nil {
			return nil, err
		}
		logs, logged[l.Job] = append(logs, l), true
	}
	more, err := logsFromTrash(ctx, root, folder, logged)
	logs = append(logs, more...)
	slices.SortStableFunc(logs, func(a, b *Log) int { return a.At.Compare(b.At) })
	return logs, err
}

// LastLogged is the time of a folder's last log up to a time; zero if it has none. It reads only their names.
func LastLogged(root *beneath.Root, folder string, by time.Time) (time.Time, error) {
	names, err := namesIn(root, dirOf(folder))
	for _, name := range slices.Backward(names) {
		text, _, _ := strings.Cut(name, "-")
		if at, err := time.Parse(stamp, text); err == nil && !at.After(by) {
			return at, nil
		}
	}
	return time.Time{}, err
}

// Rename gives the logs of a folder to its new name. It finishes an interrupted call.
func Rename(ctx context.Context, root *beneath.Root, from, to string) error {
	logs, err := History(ctx, root, from)
	if err != nil {
		return err
	}
	for _, l := range logs {
		if err := Write(root, to, l); err != nil {
			return err
		}
	}
	if err := moveState(root, from, to); err != nil {
		return err
	}
	return root.RemoveAll(ctx, dirOf(from))
}

// Recent calls each for the logs of all folders of a root since a time. It skips those that cannot be read.
func Recent(root *beneath.Root, since time.Time, each func(*Log)) {
	from := since.UTC().Format(stamp)
	_ = root.ReadDir(logsDir, func(dir beneath.Entry) error {
		names, _ := namesIn(root, path.Join(logsDir, dir.Name))
		first, _ := slices.BinarySearch(names, from)
		for _, name := range names[first:] {
			if l, err := read(root, path.Join(logsDir, dir.Name, name)); err == nil {
				each(l)
			}
		}
		return nil
	})
}
