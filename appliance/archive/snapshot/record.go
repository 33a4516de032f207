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
	Time   time.Time `json:"time"` // by the destination's clock, with its offset from UTC
	// In a snapshot, State.Tree has the parent's version of what could not be read.
	State
	UnreadCount int   `json:"unread_count,omitempty"`
	Files       int64 `json:"files"`
	Bytes       int64 `json:"bytes"`
	Lost        int64 `json:"lost,omitempty"` // the parent's files that it has replaced or removed

	Evictions []Eviction `json:"evictions,omitempty"`
	// Pinned is the earlier snapshot that the plain copy stays at, because so much has changed since; 0 if it shows this one.
	Pinned uint64 `json:"pinned,omitempty"`
	// Unpinned is the snapshot that was pinned until this one.
	Unpinned uint64 `json:"unpinned,omitempty"`
	// Upstream has the numbers of the last records that were replicated from another destination.
	Upstream Upstream `json:"upstream,omitzero"`
	// Replicated is when this destination got the record, if Time is another's. Expiry goes by it.
	Replicated time.Time `json:"replicated,omitzero"`
	// Deleted marks a record that is no state. Its tree has the last versions of files that were found deleted at its time.
	Deleted bool `json:"deleted,omitempty"`
	// Kept marks such a record that never expires. A migration makes them of what the earlier release would not have expired either.
	Kept bool `json:"kept,omitempty"`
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

// Written is by this destination's clock.
func (s *Snapshot) Written() time.Time { return cmp.Or(s.Replicated, s.Time) }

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

func recordPrefix(number uint64, text []byte) string {
	return fmt.Sprintf("%08d-%.8x", number, sha256.Sum256(text))
}

// listRecords returns them in the order of their numbers.
func (d destination) listRecords() (names []recordName, err error) {
	if err := checkName(d.name); err != nil {
		return nil, err
	}
	err = d.disk.ReadDir(d.recordsDir, func(e beneath.Entry) error {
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

func (d destination) readRecord(name recordName) (*Snapshot, error) {
	path := d.recordPath(name)
	text, err := d.disk.ReadFile(path, maxRecordBytes)
	if beneath.CodeOf(err) == beneath.ReadError {
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	} else if err != nil {
		return nil, err
	}
	if !strings.HasPrefix(string(name), recordPrefix(name.number(), text)) {
		return nil, fmt.Errorf("%w: %s has other bytes than were written", ErrDamaged, path)
	}
	s := &Snapshot{}
	if err := json.Unmarshal(text, s); s.Format > format {
		return nil, fmt.Errorf("%s has format %d, and this version reads %d: upgrade Signalbox", path, s.Format, format)
	} else if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrDamaged, path, err)
	}
	return s, nil
}

// readRecords reads those that have a suffix. It returns the others beside the errors of damaged ones.
func (d destination) readRecords(names []recordName, suffix string) (records []*Snapshot, damage error) {
	for _, name := range names {
		if !name.is(suffix) {
			continue
		}
		switch s, err := d.readRecord(name); {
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

// writeRecord numbers a record, and makes it appear whole and durably.
func (s *session) writeRecord(record *Snapshot) error {
	record.Format, record.Number = format, s.nextNumber()
	text, err := json.MarshalIndent(record, "", " ")
	if err != nil {
		return err
	}
	name := recordName(recordPrefix(record.Number, text) + snapshotSuffix)
	if record.Deleted {
		name = recordName(recordPrefix(record.Number, text) + deletedSuffix)
	}
	s.records = append(s.records, name)
	return s.publish(s.recordPath(name), text)
}

// publish gives a small file its name once it has been read back, and makes that durable.
func (w *workdir) publish(path string, text []byte) error {
	if len(text) > maxRecordBytes {
		return fmt.Errorf("%s would have more than %d bytes", path, maxRecordBytes)
	}
	dir, _ := split(path)
	temp := join(dir, "new")
	if err := w.writeFile(temp, text); err != nil {
		return err
	}
	if err := w.confirm(w.root.ReadBack(), temp, sha256.Sum256(text)); err != nil {
		return err
	}
	if err := w.root.Replace(temp, path); err != nil {
		return err
	}
	return w.flush()
}

// confirm reads a file of our own back.
func (w *workdir) confirm(reading *beneath.ReadBack, path string, want Hash) error {
	h, _, err := w.hashFromDisk(reading, path)
	if err == nil && h != want {
		return fmt.Errorf("%w: %s has other bytes than were written", ErrDamaged, path)
	}
	return err
}
