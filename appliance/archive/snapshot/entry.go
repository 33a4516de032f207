package snapshot

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/files/xattr"
)

// Hash is the SHA-256 of a file's content or of a tree. The zero value names the empty tree.
type Hash [sha256.Size]byte

func (h Hash) String() string { return hex.EncodeToString(h[:]) }

// MarshalText writes hexadecimal digits.
func (h Hash) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, h[:]), nil }

// UnmarshalText reads them.
func (h *Hash) UnmarshalText(text []byte) error {
	if len(text) != hex.EncodedLen(len(h)) {
		return fmt.Errorf("a hash has %d digits, got %d", hex.EncodedLen(len(h)), len(text))
	}
	_, err := hex.Decode(h[:], text)
	return err
}

var emptyContent = Hash(sha256.Sum256(nil))

// Kind is the type of an entry.
type Kind byte

// The kinds. Sockets, pipes and devices have no content, and are not recorded.
const (
	File      Kind = 'f'
	Directory Kind = 'd'
	Symlink   Kind = 'l'
)

// Xattrs are extended attributes, ACLs among them, as xattr.Set encodes them.
type Xattrs string

// MarshalText writes base64.
func (x Xattrs) MarshalText() ([]byte, error) {
	return base64.StdEncoding.AppendEncode(nil, []byte(x)), nil
}

// UnmarshalText reads it.
func (x *Xattrs) UnmarshalText(text []byte) error {
	b, err := base64.StdEncoding.AppendDecode(nil, text)
	*x = Xattrs(b)
	return err
}

// Set returns the values by name.
func (x Xattrs) Set() xattr.Set {
	if x == "" {
		return nil
	}
	set, _ := xattr.Decode([]byte(x))
	return set
}

// Attrs are the attributes of an entry.
type Attrs struct {
	Mode      uint32 `json:"mode"` // as chmod takes it
	UID       uint32 `json:"uid"`
	GID       uint32 `json:"gid"`
	MtimeSec  int64  `json:"mtime_sec"`
	MtimeNsec uint32 `json:"mtime_nsec"`
	Xattrs    Xattrs `json:"xattrs,omitempty"`
}

func attrsOf(st beneath.Stat) Attrs {
	mtime := st.Mtime()
	return Attrs{Mode: st.UnixMode & 0o7777, UID: st.UID, GID: st.GID, MtimeSec: mtime.Unix(), MtimeNsec: uint32(mtime.Nanosecond())}
}

// Mtime is the modification time.
func (a Attrs) Mtime() time.Time { return time.Unix(a.MtimeSec, int64(a.MtimeNsec)).UTC() }

func (a Attrs) validate() error {
	if a.Mode > 0o7777 || a.MtimeNsec >= 1e9 {
		return errors.New("its mode or time is out of range")
	}
	if a.Xattrs != "" && a.Xattrs.Set() == nil {
		return errors.New("its extended attributes are malformed")
	}
	return nil
}

// Entry is one name in a directory.
type Entry struct {
	Name string
	Kind Kind
	Attrs
	Hash      Hash   // of a file's content, or of a directory's tree
	Size      int64  // of a file
	LinkGroup uint64 // equal for the hard links of one file; 0 if it has one name
	Target    string // of a symbolic link

	// suspect marks an entry that may be otherwise on the disk. It makes the entry differ from its snapshot's, and is never stored.
	suspect bool
}

// The next three methods take nil for a name that does not exist.

func (e *Entry) isDir() bool { return e != nil && e.Kind == Directory }

// hasContent is false for an empty file, which can be made from its entry.
func (e *Entry) hasContent() bool { return e != nil && e.Kind == File && e.Size > 0 }

// tree is what lies below the entry.
func (e *Entry) tree() Hash {
	if !e.isDir() {
		return Hash{}
	}
	return e.Hash
}

func (e *Entry) validate() error {
	switch {
	case e.Name == "." || e.Name == ".." || strings.Contains(e.Name, "/") || pathrule.CheckLinkText(e.Name) != nil:
		return errors.New("its name is not that of a file")
	case e.Kind == Symlink && pathrule.CheckLinkText(e.Target) != nil:
		return errors.New("its target is not a path")
	case e.Size < 0 || e.Kind == File && (e.Size == 0) != (e.Hash == emptyContent):
		return errors.New("its size does not fit its hash")
	case e.suspect:
		return errors.New("its kind is unknown")
	}
	return e.Attrs.validate()
}

// kindOf is 0 for what is not recorded.
func kindOf(st beneath.Stat) Kind {
	switch st.Mode.Type() {
	case 0:
		return File
	case fs.ModeDir:
		return Directory
	case fs.ModeSymlink:
		return Symlink
	}
	return 0
}

// join and split take "" for the top of a tree.
func join(dir, name string) string {
	if dir == "" {
		return name
	}
	return dir + "/" + name
}

func split(path string) (dir, name string) {
	i := strings.LastIndexByte(path, '/')
	return path[:max(i, 0)], path[i+1:]
}
