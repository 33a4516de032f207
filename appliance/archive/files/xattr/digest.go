package xattr

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash"
	"strings"

	pb "signalbox/appliance/archive/archivepb"
)

// Digests stand for a Set where it is only compared, as on the server, which never learns the values.
type Digests struct {
	ACL    string // of both ACLs
	Others string // one for each attribute, so that a copy may have more
}

// digestDigits keeps the digests of a million files small. They detect accidents, not forgeries.
const digestDigits = 16

func digest(a, b string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %s%s", len(a), a, b))
	return hex.EncodeToString(sum[:digestDigits/2])
}

// Digests are zero for an empty set.
func (s Set) Digests() (d Digests) {
	if s.HasACL() {
		d.ACL = digest(s[AccessACL], s[DefaultACL])
	}
	var others strings.Builder
	for _, name := range s.names() {
		if !IsACL(name) {
			others.WriteString(digest(name, s[name]))
		}
	}
	d.Others = others.String()
	return d
}

// DigestsOf reads those of an entry of a content tree.
func DigestsOf(e *pb.FileEntry) Digests { return Digests{e.GetAclDigest(), e.GetXattrDigests()} }

// CountOthers is the number of attributes that are no ACL.
func (d Digests) CountOthers() int { return len(d.Others) / digestDigits }

// Covers reports whether nothing of source is lost if only d remains.
func (d Digests) Covers(source Digests) bool {
	for rest := source.Others; len(rest) >= digestDigits; rest = rest[digestDigits:] {
		if !strings.Contains(d.Others, rest[:digestDigits]) {
			return false
		}
	}
	return source.ACL == "" || source.ACL == d.ACL
}

// Sum is a digest over the attributes of a tree. The zero value is ready.
type Sum struct{ h hash.Hash }

// Add takes the entries in the order of the tree.
func (s *Sum) Add(path string, d Digests) {
	if d == (Digests{}) {
		return
	}
	if s.h == nil {
		s.h = sha256.New()
	}
	fmt.Fprintf(s.h, "%s\x00%s\x00%s\x00", path, d.ACL, d.Others)
}

// String is "" if no entry has an attribute.
func (s *Sum) String() string {
	if s.h == nil {
		return ""
	}
	return hex.EncodeToString(s.h.Sum(nil))
}
