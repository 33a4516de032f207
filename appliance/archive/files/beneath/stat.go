package beneath

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// Stat is what the file system says about one name now, never what the kernel has cached. Two names with equal Dev and Ino are
// one file. The reverse need not hold on FUSE: see Linked.
type Stat struct {
	Dev, Ino  uint64
	Size      int64 // logical bytes
	Allocated int64 // bytes of blocks in use; on compressing and delayed-allocation file systems a rough figure
	MtimeNS   int64 // Unix time in ns, to compare only: it wraps around before 1678 and after 2262
	mtimeSec  int64
	CtimeNS   int64
	Nlink     uint32
	UID, GID  uint32
	Mode      fs.FileMode
	Special   fs.FileMode // ModeSetuid, ModeSetgid and ModeSticky
	UnixMode  uint32      // st_mode: the exact type, and all that chmod takes in its low twelve bits

	// FUSE is set on a file system that may give a file another inode number with each new name, which includes FAT.
	FUSE bool
	node uint64 // the kernel's number, where Ino is derived from the name
}

// Unchanged reports whether both describe the same file with the same size and modification time.
func (s Stat) Unchanged(o Stat) bool {
	return s.SameFile(o) && s.Size == o.Size && s.MtimeNS == o.MtimeNS
}

// SameFile reports whether both describe one inode.
func (s Stat) SameFile(o Stat) bool { return s.Dev == o.Dev && s.Ino == o.Ino }

// Renamed is Unchanged for a file that the caller has moved from the name of o to that of s.
func (s Stat) Renamed(o Stat) bool {
	return s.Dev == o.Dev && (s.FUSE || s.Ino == o.Ino) && s.Size == o.Size && s.MtimeNS == o.MtimeNS
}

// Linked confirms a hard link that the caller made between two names, both described after it. It must not be used to search
// for links: on FUSE, two files with equal sizes and times would pass.
func (s Stat) Linked(o Stat) bool {
	return s.SameFile(o) || s.Renamed(o) && s.Nlink > 1 && s.Nlink == o.Nlink && s.CtimeNS == o.CtimeNS
}

// KernelIno is the number that os.Stat gives. It differs from Ino in a root with NumbersNames, and holds there only while the
// file is open or cached.
func (s Stat) KernelIno() uint64 {
	if s.node != 0 {
		return s.node
	}
	return s.Ino
}

// Mtime returns the modification time in UTC, held within the years 1 to 9999, which a message can carry.
func (s Stat) Mtime() time.Time {
	const first, last = -62_135_596_800, 253_402_300_799
	return time.Unix(min(max(s.mtimeSec, first), last), s.MtimeNS-s.mtimeSec*1e9).UTC() // both wrap alike
}

// Executable reports whether the owner may execute it.
func (s Stat) Executable() bool { return s.Mode.IsRegular() && s.Mode&0o100 != 0 }

// statAt describes base in the directory fd, or fd itself if base is empty. name is the same below the root.
func (r *Root) statAt(fd int, base, name string) (Stat, error) {
	s, err := freshStat(fd, base)
	if err != nil {
		return Stat{}, err
	}
	if s.Dev != r.dev {
		return s, nil
	}
	if s.FUSE = r.fsType == fuseMagic || r.numbersNames; r.numbersNames {
		sum := sha256.Sum256([]byte(r.Path(name)))
		s.node, s.Ino = s.Ino, binary.BigEndian.Uint64(sum[:])
	}
	return s, nil
}

// NumbersNames reports FAT, exFAT or a FUSE mount without use_ino. It numbers names as they are looked up, and anew whenever the kernel has
// dropped them from its cache. Stat.Ino is then derived from the path, so that journals and caches can keep it; hard links look
// like separate files.
func (r *Root) NumbersNames() bool { return r.numbersNames }

// unknownInode is what libfuse lists for a name that it has not numbered.
const unknownInode = math.MaxUint32

// countsLookups recognizes such a mount without writing: stat gives a counter, and the listing gives another number.
func (r *Root) countsLookups() bool {
	if r.fsType != fuseMagic || r.ino > math.MaxUint32 {
		return false
	}
	fd, err := r.openat(".", unix.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	for buf := make([]byte, dirBuffer); ; {
		n, err := retry(func() (int, error) { return getdents(fd, buf) })
		if err != nil || n == 0 {
			return false
		}
		for rest := buf[:n]; len(rest) > 0; {
			entry, size := parseEntry(rest)
			if size == 0 {
				return false
			}
			if ino := binary.NativeEndian.Uint64(rest); entry.Name == "." || ino == unknownInode {
				return ino != 0 && ino != r.ino
			}
			rest = rest[size:]
		}
	}
}

// Fingerprint tells the directory from the mount point below it, also after a reboot. It stands in for the owner file in a root
// that cannot be written to.
func (r *Root) Fingerprint() string {
	if slices.Contains(renumbered, r.fsType) {
		return fmt.Sprintf("type %x", r.fsType)
	}
	return fmt.Sprintf("type %x inode %d", r.fsType, r.ino)
}
