package snapshot

import (
	"crypto/sha256"
	"encoding/binary"
	"hash/crc32"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/snapshot/stamp"
	"signalbox/appliance/archive/snapshot/table"
)

type (
	key     = table.Key
	stamps  = stamp.Cache[Hash]
	stamped = stamp.Known[Hash]
)

func keyOf(h Hash) key { return key(h[:]) }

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
