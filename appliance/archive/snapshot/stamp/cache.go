// Package stamp remembers the hashes of files by their stamps, which change with every write.
package stamp

import (
	"bufio"
	"encoding/binary"
	"hash/crc32"
	"io"
	"math"
	"path"
	"slices"
	"strings"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/snapshot/table"
)

// Hash is a SHA-256.
type Hash interface{ ~[32]byte }

// Known is what a file had under one stamp.
type Known[H Hash] struct {
	Hash  H
	Attrs uint32 // a sum of the attributes that it was read as or made from; 0: unknown
}

// Cache spares reading files that have not changed. It lies in a log, and a failure to read or write that only costs time.
// The zero value has no log.
type Cache[H Hash] struct {
	root    *beneath.Root
	name    string // of the log; "": it is not written
	rows    table.Table[row[H]]
	logged  int64 // records in the log
	pending []byte

	unseenHashes []uint64 // see MayHaveUnseen
}

type row[H Hash] struct {
	Known[H]
	seen bool // by this operation
}

// A record is a stamp, a hash, a sum of attributes and a checksum. Zeros for hash and sum withdraw the stamp.
const stampRecord = 16 + 32 + 4 + 4

func appendStamp[H Hash](b []byte, k table.Key, v Known[H]) []byte {
	b = binary.LittleEndian.AppendUint32(append(append(b, k[:]...), v.Hash[:]...), v.Attrs)
	return binary.LittleEndian.AppendUint32(b, crc32.ChecksumIEEE(b[len(b)-stampRecord+4:]))
}

// Load reads a log, which need not exist.
func Load[H Hash](root *beneath.Root, name string) *Cache[H] {
	s := &Cache[H]{root: root, name: name}
	f, err := root.Open(name)
	if err != nil {
		return s
	}
	defer f.Close()
	log := bufio.NewReaderSize(io.NewSectionReader(f, 0, math.MaxInt64), 64<<10)
	for record := make([]byte, stampRecord); ; s.logged++ {
		if _, err := io.ReadFull(log, record); err != nil {
			return s
		}
		if crc32.ChecksumIEEE(record[:52]) == binary.LittleEndian.Uint32(record[52:]) {
			s.set(table.Key(record), row[H]{Known: Known[H]{H(record[16:]), binary.LittleEndian.Uint32(record[48:])}})
		}
	}
}

func (s *Cache[H]) set(k table.Key, r row[H]) {
	if s.rows.Pop(k); r.Known != (Known[H]{}) {
		s.rows.Add(k, r)
	}
}

// ReadOnly keeps the log as it is from now on.
func (s *Cache[H]) ReadOnly() { s.name = "" }

// Get also marks the stamp as met.
func (s *Cache[H]) Get(k table.Key) (Known[H], bool) {
	r := s.rows.Get(k)
	if r == nil {
		return Known[H]{}, false
	}
	r.seen = true
	return r.Known, true
}

// Put notes what a file has.
func (s *Cache[H]) Put(k table.Key, v Known[H]) {
	if old, _ := s.Get(k); old == v {
		return
	}
	s.set(k, row[H]{v, true})
	if s.pending = appendStamp(s.pending, k, v); len(s.pending) >= 256<<10 {
		s.Append()
	}
}

// Withdraw forgets a stamp.
func (s *Cache[H]) Withdraw(k table.Key) { s.Put(k, Known[H]{}) }

// WithdrawFromLog makes sure that no later operation has some stamps. This one keeps them.
func (s *Cache[H]) WithdrawFromLog(keys []table.Key) error {
	if s.name == "" || len(keys) == 0 {
		return nil
	}
	for _, k := range keys {
		s.pending = appendStamp(s.pending, k, Known[H]{})
	}
	if s.Append() {
		if f, err := s.root.ReadBack().Open(s.name); err == nil { // that syncs it
			return f.Close()
		}
	}
	s.logged = 0
	dir, _ := path.Split(s.name)
	if err := s.root.Unlink(s.name); beneath.IsNotFound(err) {
		return nil
	} else if err != nil {
		return err
	}
	_, err := s.root.SyncDir(strings.TrimSuffix(dir, "/"))
	return err
}

// Append writes the pending records to the log.
func (s *Cache[H]) Append() (written bool) {
	records := s.pending
	if s.pending = s.pending[:0]; s.name == "" || len(records) == 0 {
		return false
	}
	f, err := s.root.OpenWrite(s.name)
	if beneath.IsNotFound(err) {
		f, err = s.root.Create(s.name, 0o600)
	}
	if err != nil {
		return false
	}
	defer f.Close()
	if _, err = f.WriteAt(records, s.logged*stampRecord); err == nil {
		s.logged += int64(len(records) / stampRecord)
	}
	return err == nil
}

// Save writes the log anew once a third of it is outdated. With sawAll, the stamps that this operation has not met are outdated too.
func (s *Cache[H]) Save(sawAll bool) {
	s.Append()
	var current int64
	for _, r := range s.rows.All() {
		if r.seen || !sawAll {
			current++
		}
	}
	if s.name == "" || s.logged <= current+current/2 {
		return
	}
	fresh := Cache[H]{root: s.root, name: s.name + ".new"}
	_ = s.root.Unlink(fresh.name)
	for k, r := range s.rows.All() {
		if r.seen || !sawAll {
			if fresh.pending = appendStamp(fresh.pending, k, r.Known); len(fresh.pending) >= 256<<10 {
				fresh.Append()
			}
		}
	}
	if fresh.Append(); fresh.logged == current && s.root.Replace(fresh.name, s.name) == nil {
		s.logged = current
	} else {
		_ = s.root.Unlink(fresh.name)
	}
}

// ForgetSeen marks every stamp as not met.
func (s *Cache[H]) ForgetSeen() {
	s.unseenHashes = nil
	for _, r := range s.rows.All() {
		r.seen = false
	}
}

// MayHaveUnseen reports whether a file that was not met before the first call had this content.
func (s *Cache[H]) MayHaveUnseen(h H) bool {
	if s.unseenHashes == nil {
		s.unseenHashes = []uint64{}
		for _, r := range s.rows.All() {
			if !r.seen {
				s.unseenHashes = append(s.unseenHashes, binary.LittleEndian.Uint64(r.Hash[:]))
			}
		}
		slices.Sort(s.unseenHashes)
	}
	_, found := slices.BinarySearch(s.unseenHashes, binary.LittleEndian.Uint64(h[:]))
	return found
}
