package snapshot

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"signalbox/appliance/archive/files/beneath"
)

// The names in a destination.
const (
	backupDir   = beneath.ControlDir + "/backup"
	recordsDir  = backupDir + "/snapshots"
	treesDir    = backupDir + "/trees"
	incomingDir = backupDir + "/incoming"
	stampsFile  = backupDir + "/stamps"
	lockFile    = backupDir + "/lock"
	// leavingDir has an empty file for each snapshot, by its number, of which the plain copy may still show files that it should not.
	leavingDir = backupDir + "/leaving"

	// HistoryDir has the contents that the plain copy does not show, each under the time of a snapshot and its path in that.
	HistoryDir = beneath.ControlDir + "/history"
	// SetAsideDir has what other programs have written into the plain copy, and what has rotted there. Nothing expires from it.
	SetAsideDir = beneath.ControlDir + "/set-aside"

	timeName = "2006-01-02T150405Z" // has no character that FAT refuses
)

const (
	format         = 1
	maxRecordBytes = 64 << 20
	// maxUnread is how many problems a snapshot names. The run that took it reports all.
	maxUnread = 1000
)

// Snapshot is one recorded state of the source. It never changes.
type Snapshot struct {
	Format int       `json:"format"`
	Number uint64    `json:"number"` // orders the records of a destination, whatever its clock did
	Parent uint64    `json:"parent,omitempty"`
	Time   time.Time `json:"time"` // by the destination's clock
	// In a snapshot, State.Tree has the parent's version of what could not be read.
	State
	UnreadCount int `json:"unread_count,omitempty"`
	// CompleteAt is the time of the last snapshot for which everything was read, and so of this one's oldest part.
	CompleteAt time.Time `json:"complete_at,omitzero"`
	Files      int64     `json:"files"`
	Bytes      int64     `json:"bytes"`

	Evictions []Eviction `json:"evictions,omitempty"`
	// Pinned is the earlier snapshot that the plain copy stays at, because so much has changed since; 0 if it shows this one.
	Pinned uint64 `json:"pinned,omitempty"`
	// Upstream has the numbers of the last records that were replicated from another destination.
	Upstream Upstream `json:"upstream,omitzero"`
	// Replicated is when this destination got the record, if Time is another's. Expiry goes by it.
	Replicated time.Time `json:"replicated,omitzero"`
	// Deleted marks a record that is no state. Its tree has the last versions of files that were found deleted at its time.
	Deleted bool `json:"deleted,omitempty"`
}

// Upstream says how far a copy of a copy has got.
type Upstream struct {
	Snapshot uint64 `json:"snapshot"`
	Deleted  uint64 `json:"deleted"`
}

// Eviction is a set of files that were removed from the source because the backup has them.
type Eviction struct {
	ID   string    `json:"id"`
	Time time.Time `json:"time"`
	Tree Hash      `json:"tree"`
}

// trees returns all that the record names.
func (s *Snapshot) trees() []Hash { return append([]Hash{s.Tree, s.Corrupt}, s.evictedTrees()...) }

func (s *Snapshot) evictedTrees() (trees []Hash) {
	for _, e := range s.Evictions {
		trees = append(trees, e.Tree)
	}
	return trees
}

// written is by this destination's clock.
func (s *Snapshot) written() time.Time { return cmp.Or(s.Replicated, s.Time) }

func (s *Snapshot) historyDir() string { return join(HistoryDir, s.Time.UTC().Format(timeName)) }

// A record's file is named NUMBER-CHECKSUM.KIND.json. The name of an expired one is as long, so that the rename needs no room.
const (
	snapshotSuffix = ".snapshot.json"
	deletedSuffix  = ".deleted.json"
	liveExtension  = ".json"
	goneExtension  = ".gone"
)

type recordName string

// leadingNumber is 0 for a name that has none.
func leadingNumber(name string) uint64 {
	digits, _, _ := strings.Cut(name, "-")
	number, _ := strconv.ParseUint(digits, 10, 64)
	return number
}

func (n recordName) number() uint64        { return leadingNumber(string(n)) }
func (n recordName) is(suffix string) bool { return strings.HasSuffix(string(n), suffix) }
func (n recordName) path() string          { return join(recordsDir, string(n)) }

func recordPrefix(number uint64, text []byte) string {
	return fmt.Sprintf("%08d-%.8x", number, sha256.Sum256(text))
}

// listRecords returns them in the order of their numbers.
func listRecords(root *beneath.Root) (names []recordName, err error) {
	err = root.ReadDir(recordsDir, func(e beneath.Entry) error {
		if name := recordName(e.Name); name.number() > 0 && (name.is(liveExtension) || name.is(goneExtension)) {
			names = append(names, name)
		}
		return nil
	})
	if beneath.IsNotFound(err) {
		return nil, nil
	}
	slices.SortFunc(names, func(a, b recordName) int { return cmp.Compare(a.number(), b.number()) })
	return names, err
}

func readRecord(root *beneath.Root, name recordName) (*Snapshot, error) {
	text, err := root.ReadFile(name.path(), maxRecordBytes)
	if beneath.CodeOf(err) == beneath.ReadError {
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	} else if err != nil {
		return nil, err
	}
	if !strings.HasPrefix(string(name), recordPrefix(name.number(), text)) {
		return nil, fmt.Errorf("%w: %s has other bytes than were written", ErrDamaged, name.path())
	}
	s := &Snapshot{}
	if err := json.Unmarshal(text, s); s.Format > format {
		return nil, fmt.Errorf("%s has format %d, and this version reads %d: upgrade Signalbox", name.path(), s.Format, format)
	} else if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrDamaged, name.path(), err)
	}
	return s, nil
}

// readRecords reads those that have a suffix. It returns the others beside the errors of damaged ones.
func readRecords(root *beneath.Root, names []recordName, suffix string) (records []*Snapshot, damage error) {
	for _, name := range names {
		if !name.is(suffix) {
			continue
		}
		switch s, err := readRecord(root, name); {
		case err == nil:
			records = append(records, s)
		case errors.Is(err, ErrDamaged):
			damage = errors.Join(damage, err)
		case !beneath.IsNotFound(err): // otherwise it has just expired
			return nil, err
		}
	}
	return records, damage
}

// writeRecord makes a record appear whole, and durably.
func (w *workdir) writeRecord(s *Snapshot) (recordName, error) {
	text, err := json.MarshalIndent(s, "", " ")
	if err != nil {
		return "", err
	}
	if len(text) > maxRecordBytes {
		return "", fmt.Errorf("the snapshot's record would have more than %d bytes", maxRecordBytes)
	}
	name, temp := recordName(recordPrefix(s.Number, text)+snapshotSuffix), join(recordsDir, "new")
	if s.Deleted {
		name = recordName(recordPrefix(s.Number, text) + deletedSuffix)
	}
	if err := w.writeFile(temp, text); err != nil {
		return "", err
	}
	if h, _, err := w.hashFromDisk(w.root.ReadBack(), temp); err != nil {
		return "", err
	} else if h != sha256.Sum256(text) {
		return "", fmt.Errorf("%w: %s has other bytes than were written", ErrDamaged, temp)
	}
	if err := w.rename(temp, name.path()); err != nil {
		return "", err
	}
	return name, w.flush()
}
