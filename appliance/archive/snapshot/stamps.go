package snapshot

import (
	"bufio"
	"crypto/sha256"
	"encoding/binary"
	"hash/crc32"
	"io"
	"math"
	"slices"

	"signalbox/appliance/archive/files/beneath"
)

// stampOf identifies one state of one file. Every write moves the ctime, and no program can set it back. The path is left out, so
// that renaming a directory costs no reading, except where the file system has no inodes to go by.
func stampOf(path string, st beneath.Stat) key {
	b := make([]byte, 0, 32)
	b = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, uint64(st.Size)), uint64(st.MtimeNS))
	if st.KernelIno() == st.Ino {
		b = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, st.Ino), uint64(st.CtimeNS))
	} else {
		b = append(b, path...)
	}
	return keyOf(sha256.Sum256(b))
}

// combine makes one stamp of two.
func combine(a, b key) key { return keyOf(sha256.Sum256(append(a[:], b[:]...))) }

// attrsSum tells whether two entries have the same attributes. It is never 0.
func attrsSum(e *Entry) uint32 {
	return max(1, crc32.ChecksumIEEE(append(appendAttrs(make([]byte, 0, 64), e.Attrs), e.Target...)))
}

// stamped is what a file had under one stamp.
type stamped struct {
	hash  Hash
	attrs uint32 // the attrsSum of the entry that it was read as or made from; 0: unknown
}

// stamps spares reading files that have not changed. It is a cache: it lies in a log, and a failure to read or write that only
// costs time.
type stamps struct {
	root    *beneath.Root
	name    string // of the log; "": it is not written
	rows    table[stampRow]
	logged  int64 // records in the log
	pending []byte

	unseenHashes []uint64 // see mayHaveUnseen
}

type stampRow struct {
	stamped
	seen bool // by this operation
}

// A record is a stamp, a hash, a sum of attributes and a checksum. Zeros for hash and sum withdraw the stamp.
const stampRecord = 16 + 32 + 4 + 4

func appendStamp(b []byte, k key, v stamped) []byte {
	b = binary.LittleEndian.AppendUint32(append(append(b, k[:]...), v.hash[:]...), v.attrs)
	return binary.LittleEndian.AppendUint32(b, crc32.ChecksumIEEE(b[len(b)-stampRecord+4:]))
}

func loadStamps(root *beneath.Root, name string) *stamps {
	s := &stamps{root: root, name: name}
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
			s.set(key(record), stampRow{stamped: stamped{Hash(record[16:]), binary.LittleEndian.Uint32(record[48:])}})
		}
	}
}

func (s *stamps) set(k key, r stampRow) {
	if s.rows.pop(k); r.stamped != (stamped{}) {
		s.rows.add(k, r)
	}
}

func (s *stamps) get(k key) (stamped, bool) {
	r := s.rows.get(k)
	if r == nil {
		return stamped{}, false
	}
	r.seen = true
	return r.stamped, true
}

func (s *stamps) put(k key, v stamped) {
	if old, _ := s.get(k); old == v {
		return
	}
	s.set(k, stampRow{v, true})
	if s.pending = appendStamp(s.pending, k, v); len(s.pending) >= 256<<10 {
		s.append()
	}
}

func (s *stamps) withdraw(k key) { s.put(k, stamped{}) }

// withdrawFromLog makes sure that no later operation has some stamps. This one keeps them.
func (s *stamps) withdrawFromLog(keys []key) error {
	if s.name == "" || len(keys) == 0 {
		return nil
	}
	for _, k := range keys {
		s.pending = appendStamp(s.pending, k, stamped{})
	}
	if s.append() {
		if f, err := s.root.ReadBack().Open(s.name); err == nil { // that syncs it
			return f.Close()
		}
	}
	s.logged = 0
	if err := s.root.Unlink(s.name); err != nil {
		return ignoreAbsent(err)
	}
	dir, _ := split(s.name)
	_, err := s.root.SyncDir(dir)
	return err
}

// append writes the pending records to the log.
func (s *stamps) append() (written bool) {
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

// save writes the log anew once a third of it is outdated. With sawAll, the stamps that this operation has not met are outdated too.
func (s *stamps) save(sawAll bool) {
	s.append()
	var current int64
	for _, r := range s.rows.all() {
		if r.seen || !sawAll {
			current++
		}
	}
	if s.name == "" || s.logged <= current+current/2 {
		return
	}
	fresh := stamps{root: s.root, name: s.name + ".new"}
	_ = s.root.Unlink(fresh.name)
	for k, r := range s.rows.all() {
		if r.seen || !sawAll {
			if fresh.pending = appendStamp(fresh.pending, k, r.stamped); len(fresh.pending) >= 256<<10 {
				fresh.append()
			}
		}
	}
	if fresh.append(); fresh.logged == current && s.root.Replace(fresh.name, s.name) == nil {
		s.logged = current
	} else {
		_ = s.root.Unlink(fresh.name)
	}
}

func (s *stamps) forgetSeen() {
	s.unseenHashes = nil
	for _, r := range s.rows.all() {
		r.seen = false
	}
}

// mayHaveUnseen reports whether a file that was not met before the first call had this content.
func (s *stamps) mayHaveUnseen(h Hash) bool {
	if s.unseenHashes == nil {
		s.unseenHashes = []uint64{}
		for _, r := range s.rows.all() {
			if !r.seen {
				s.unseenHashes = append(s.unseenHashes, binary.LittleEndian.Uint64(r.hash[:]))
			}
		}
		slices.Sort(s.unseenHashes)
	}
	_, found := slices.BinarySearch(s.unseenHashes, binary.LittleEndian.Uint64(h[:]))
	return found
}
