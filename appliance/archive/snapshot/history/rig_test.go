package history_test

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/snapshot"
	"signalbox/appliance/archive/snapshot/history"
)

// disk writes the records and trees of a backup in their documented format, and no contents, so that a year takes seconds.
type disk struct {
	t      testing.TB
	dir    string
	name   string
	number uint64
}

func newDisk(t testing.TB) *disk { return &disk{t: t, dir: t.TempDir()} }

func (d *disk) write(name string, data []byte) {
	file := filepath.Join(d.dir, snapshot.Dir(d.name), name)
	testkit.NoError(d.t, os.MkdirAll(filepath.Dir(file), 0o700))
	testkit.NoError(d.t, os.WriteFile(file, data, 0o600))
}

func pageFile(h snapshot.Hash) string { return "trees/" + h.String()[:1] + "/" + h.String() }

// page stores a directory whose entries are contents, as strings, or the hashes of trees.
func (d *disk) page(entries map[string]any) snapshot.Hash {
	if len(entries) == 0 {
		return snapshot.Hash{}
	}
	page := []byte{'E'}
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		head := append(append(binary.AppendUvarint(nil, uint64(len(name))), name...), 0, 0, 0, 0, 0, 0)
		switch e := entries[name].(type) {
		case string:
			sum := sha256.Sum256([]byte(e))
			page = append(binary.AppendUvarint(append(append(append(page, 'f'), head...), sum[:]...), uint64(len(e))), 0)
		case snapshot.Hash:
			page = append(append(append(page, 'd'), head...), e[:]...)
		}
	}
	h := snapshot.Hash(sha256.Sum256(page))
	d.write(pageFile(h), page)
	return h
}

// tree takes files as "PATH=CONTENT", separated by spaces.
func (d *disk) tree(files string) snapshot.Hash {
	entries, below := map[string]any{}, map[string]string{}
	for file := range strings.FieldsSeq(files) {
		if dir, rest, isBelow := strings.Cut(file, "/"); isBelow {
			below[dir] += " " + rest
		} else {
			name, content, _ := strings.Cut(file, "=")
			entries[name] = content
		}
	}
	for dir, files := range below {
		entries[dir] = d.tree(files)
	}
	return d.page(entries)
}

func (d *disk) add(s snapshot.Snapshot) {
	d.number++
	s.Format, s.Number, s.Files = 1, d.number, cmp.Or(s.Files, 1)
	text, err := json.Marshal(s)
	testkit.NoError(d.t, err)
	kind := map[bool]string{false: "snapshot", true: "deleted"}[s.Deleted]
	d.write(fmt.Sprintf("snapshots/%08d-%.8x.%s.json", s.Number, sha256.Sum256(text), kind), text)
}

var noon = time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)

func day(n int) time.Time { return noon.AddDate(0, 0, n).Add(300 * time.Millisecond) }

func (d *disk) snapshot(at time.Time, files string) {
	d.add(snapshot.Snapshot{Time: at, Tree: d.tree(files)})
}

// deleted adds last versions whose snapshot has expired.
func (d *disk) deleted(at time.Time, files string) {
	d.number++
	d.add(snapshot.Snapshot{Time: at, Tree: d.tree(files), Deleted: true, Parent: d.number})
}

// with opens the history for one question, as a command does.
func (d *disk) with(use func(*history.History)) {
	root, err := beneath.Open(d.dir, beneath.Options{})
	testkit.NoError(d.t, err)
	defer root.Close()
	h, err := history.Open(d.t.Context(), root, d.name)
	testkit.NoError(d.t, err)
	defer h.Close()
	use(h)
}

func (d *disk) ask(q *pb.BackupQuery) (r *pb.BackupResponse) {
	d.with(func(h *history.History) {
		var err error
		r, err = h.Query(q, math.MaxInt)
		testkit.NoError(d.t, err)
	})
	return r
}
