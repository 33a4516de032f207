package backend

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/wire/valid"
)

// NewFootprint is the footprint of a resource with so many bytes at a path below a root; nil if there is nothing to look for.
func NewFootprint(rootID, path string, bytes uint64, largest LargestFiles) *archivepb.Footprint {
	if rootID == "" || bytes == 0 || pathrule.CheckSpelled(path) != nil {
		return nil
	}
	f := &archivepb.Footprint{RootId: rootID, Path: path, Bytes: bytes}
	for _, st := range largest {
		f.Marks = append(f.Marks, Mark(st))
	}
	return f
}

// Mark identifies a file across renames. The inode alone would not do, because that of a deleted file is soon reused.
func Mark(st beneath.Stat) uint64 {
	sum := sha256.Sum256(fmt.Appendln(nil, st.Ino, st.Size, st.MtimeNS))
	return binary.BigEndian.Uint64(sum[:])
}

// LargestFiles collects the files that a footprint marks, the largest first.
type LargestFiles []beneath.Stat

// Add considers a file.
func (l *LargestFiles) Add(st beneath.Stat) {
	at, _ := slices.BinarySearchFunc(*l, st.Size, func(have beneath.Stat, size int64) int { return cmp.Compare(size, have.Size) })
	if st.Mode.IsRegular() && st.Size > 0 && at < valid.MaxMarks {
		*l = slices.Insert((*l)[:min(len(*l), valid.MaxMarks-1)], at, st)
	}
}
