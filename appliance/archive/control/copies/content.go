// Package copies answers whether content is safe: it puts together what daemons told of their resources, what jobs proved
// and what scrubs found (archive 11). Reading asks no daemon.
package copies

import (
	"time"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
)

// DefaultMaxAge is how long a reading counts unless the caller says otherwise.
const DefaultMaxAge = 90 * 24 * time.Hour

// Verdict is the one answer about a piece of content.
type Verdict string

// The verdicts.
const (
	Rotten     Verdict = "rotten"     // a copy has rotten files
	Incomplete Verdict = "incomplete" // no copy is complete
	Single     Verdict = "single"     // one daemon has a complete copy
	Shared     Verdict = "shared"     // several have, on the same bytes or disk
	Unread     Verdict = "unread"     // no copy was read back lately
	Safe       Verdict = "safe"
)

// Verdicts lists them, the worst first.
func Verdicts() []Verdict { return []Verdict{Rotten, Incomplete, Single, Shared, Unread, Safe} }

// Sharing tells whether two copies have something in common.
type Sharing string

// The answers.
const (
	Yes     Sharing = "yes"
	No      Sharing = "no"
	Unknown Sharing = "unknown"
)

// Content is one piece of content with all its copies.
type Content struct {
	Key      string
	Identity *pb.ResourceIdentity
	Name     string
	Bytes    uint64
	Files    uint32
	Copies   []*Copy // by the name of the daemon
	Pairs    []Pair
	Verdict  Verdict
	Reason   string
}

// Pair is what two copies share. A and B are their places in Copies.
type Pair struct {
	A, B        int
	Bytes, Disk Sharing
}

// Copy is one resource of one daemon.
type Copy struct {
	DaemonNo   int64
	DaemonID   uuid.UUID
	Daemon     string
	Online     bool
	CanScrub   bool
	ResourceID string
	Summary    *pb.ResourceSummary
	SeenAt     time.Time // when the daemon told the summary
	FreeBytes  *uint64   // of its root; nil: not known
	// Complete: every file of the content is there, as far as the daemon can tell without reading.
	Complete bool
	// ReadAt is when every byte was last read back and found good; zero: never. ReadBy is the job that did, uuid.Nil for a scrub.
	ReadAt time.Time
	ReadBy uuid.UUID
	// Damaged counts the files that a scrub found rotten, since DamagedSince.
	Damaged      int
	DamagedSince time.Time
	Report       *pb.CopyReport // nil: the daemon keeps no record of it

	identity *pb.ResourceIdentity
	hardware *pb.Hardware
	origin   place
	linked   bool
}

// place names a resource of a daemon.
type place struct {
	daemonNo int64
	resource string
}

// Sound reports whether the copy counts.
func (x *Copy) Sound() bool { return x.Complete && x.Damaged == 0 }

// At returns the best copy at a daemon, nil if it has none.
func (c *Content) At(daemonNo int64) (best *Copy) {
	for _, x := range c.Copies {
		if x.DaemonNo == daemonNo && (best == nil || x.Sound() && (!best.Sound() || x.ReadAt.After(best.ReadAt))) {
			best = x
		}
	}
	return best
}

// Independent counts the sound copies that would not be lost together: those that are known to share a daemon, bytes or a
// disk count as one.
func (c *Content) Independent() int { return c.IndependentAmong(func(*Copy) bool { return true }) }

// IndependentAmong is Independent over the copies that keep chooses.
func (c *Content) IndependentAmong(keep func(*Copy) bool) (n int) {
	group := make([]int, len(c.Copies))
	for i := range group {
		group[i] = i
	}
	for _, p := range c.Pairs {
		if !c.together(p) {
			continue
		}
		from, to := group[p.B], group[p.A]
		for i := range group {
			if group[i] == from {
				group[i] = to
			}
		}
	}
	counted := make([]bool, len(group))
	for i, x := range c.Copies {
		if x.Sound() && keep(x) && !counted[group[i]] {
			counted[group[i]] = true
			n++
		}
	}
	return n
}

func (c *Content) together(p Pair) bool {
	return p.Bytes == Yes || p.Disk == Yes || c.Copies[p.A].DaemonNo == c.Copies[p.B].DaemonNo
}

// KeyOf names content by its identity; "" if that is empty.
func KeyOf(id *pb.ResourceIdentity) string {
	switch {
	case id.GetInfohashV1() != "":
		return "btih:" + id.GetInfohashV1()
	case id.GetInfohashV2() != "":
		return "btmh:" + id.GetInfohashV2()
	case id.GetTreeFingerprint() != "":
		return "tree:" + id.GetTreeFingerprint()
	}
	return ""
}

// ShortKey is enough of the key for a person to name the content by.
func (c *Content) ShortKey() string { return c.Key[:min(len(c.Key), len("tree:")+12)] }

func plain(id *pb.ResourceIdentity) bool { return id.GetInfohashV1() == "" && id.GetInfohashV2() == "" }
