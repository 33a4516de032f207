package copies

import (
	"fmt"
	"slices"
	"time"

	"signalbox/appliance/archive"
	"signalbox/appliance/kit/human"
)

// judge fills in the pairs, the verdict and its reason.
func (c *Content) judge(now time.Time, maxAge time.Duration) {
	for a := range c.Copies {
		for b := a + 1; b < len(c.Copies); b++ {
			c.Pairs = append(c.Pairs, pair(c.Copies, a, b))
		}
	}
	c.Verdict, c.Reason = c.verdict(now, maxAge)
	if c.Partial && c.Verdict == Safe {
		c.Reason = "the selected files have " + c.Reason
	}
}

func (c *Content) verdict(now time.Time, maxAge time.Duration) (Verdict, string) {
	var youngest *Copy // of the sound ones
	for _, x := range c.Copies {
		if x.Damaged > 0 {
			return Rotten, x.RotText()
		}
		if x.Sound() && (youngest == nil || x.ReadAt.After(youngest.ReadAt)) {
			youngest = x
		}
	}
	if youngest == nil {
		if i := slices.IndexFunc(c.Copies, (*Copy).Downloading); i >= 0 {
			return Downloading, c.Copies[i].Daemon + " has not finished downloading it"
		}
		if i := slices.IndexFunc(c.Copies, (*Copy).Outside); i >= 0 {
			return Incomplete, "no copy counts; " + Outside.Text(c.Copies[i].Daemon)
		}
		return Incomplete, "no copy is complete"
	}
	n := c.Independent()
	if n < 2 {
		return c.alone(youngest)
	}
	if i := slices.IndexFunc(c.Copies, func(x *Copy) bool { return x.Sound() && x.SinceRead == Changed }); i >= 0 && now.Sub(youngest.ReadAt) > maxAge {
		return Unread, fmt.Sprintf("%d copies, but %s", n, c.Copies[i].ChangeText())
	}
	if youngest.ReadAt.IsZero() {
		return Unread, fmt.Sprintf("%d copies, but none was ever verified", n)
	}
	read := fmt.Sprintf("every byte at %s was verified %s", youngest.Daemon, ago(now.Sub(youngest.ReadAt)))
	if now.Sub(youngest.ReadAt) > maxAge {
		return Unread, fmt.Sprintf("%d copies, but the last verification is too old: %s", n, read)
	}
	if c.IndependentAmong(func(x *Copy) bool { return !x.Missed(now) }) < 2 {
		return Unproven, fmt.Sprintf("%d copies, but not all can be checked", n)
	}
	if doubt := c.Doubt(2, Any); doubt != "" {
		return Unproven, fmt.Sprintf("%d copies, but %s", n, doubt)
	}
	for !c.Apart(n, func(x *Copy) bool { return !x.Claimed }) {
		n--
	}
	return Safe, fmt.Sprintf("%d copies; %s", n, read)
}

func (c *Content) sound(p Pair) bool { return c.Copies[p.A].Sound() && c.Copies[p.B].Sound() }

// alone tells why the sound copies count as one.
func (c *Content) alone(one *Copy) (Verdict, string) {
	for _, p := range c.Pairs {
		a, b := c.Copies[p.A], c.Copies[p.B]
		switch {
		case !c.sound(p) || a.DaemonNo == b.DaemonNo:
		case p.Bytes == Yes:
			return Shared, fmt.Sprintf("the copies at %s and %s share their bytes (hard links or clones)", a.Daemon, b.Daemon)
		case p.Disk == Yes:
			return Shared, fmt.Sprintf("the copies at %s and %s are on one disk", a.Daemon, b.Daemon)
		}
	}
	for _, x := range c.Copies {
		if x.DaemonNo != one.DaemonNo && x.Verifying {
			return Single, fmt.Sprintf("only %s has a complete copy; the one at %s is being verified", one.Daemon, x.Daemon)
		}
		if x.DaemonNo != one.DaemonNo && x.LacksSelected {
			return Single, fmt.Sprintf("only %s has a complete copy; fewer files are selected at %s", one.Daemon, x.Daemon)
		}
		if x.DaemonNo != one.DaemonNo && x.Outside() {
			return Single, fmt.Sprintf("only the copy at %s counts; %s", one.Daemon, Outside.Text(x.Daemon))
		}
		if x.DaemonNo != one.DaemonNo && !x.Sound() {
			return Single, fmt.Sprintf("only %s has a complete copy; the one at %s is not", one.Daemon, x.Daemon)
		}
	}
	return Single, fmt.Sprintf("only %s has a copy", one.Daemon)
}

// RotText names the first rotten file of a damaged copy, and counts the others.
func (x *Copy) RotText() string {
	switch rotten := archive.RottenFiles(x.Report); {
	case len(rotten) == 0:
		return fmt.Sprintf("the copy at %s has corrupt files", x.Daemon)
	case x.Damaged == 1:
		return fmt.Sprintf("%s is corrupt at %s", FileName(rotten[0]), x.Daemon)
	default:
		return fmt.Sprintf("%s and %d more are corrupt at %s", FileName(rotten[0]), x.Damaged-1, x.Daemon)
	}
}

func ago(d time.Duration) string {
	if d < 24*time.Hour {
		return "within the last day"
	}
	return human.Count(int(d/(24*time.Hour)), "day") + " ago"
}

func pair(copies []*Copy, i, j int) Pair {
	a, b := copies[i], copies[j]
	p := Pair{A: i, B: j, Bytes: Unknown, Disk: sameDisk(a, b)}
	switch {
	case a.MadeFrom(b) && a.linked, b.MadeFrom(a) && b.linked, a.linked && b.linked && a.origin == b.origin:
		p.Bytes, p.Disk = Yes, Yes
	case a.MadeFrom(b), b.MadeFrom(a), p.Disk == No:
		p.Bytes = No
	}
	return p
}

// MadeFrom reports a copy that a transfer has made from the other.
func (x *Copy) MadeFrom(other *Copy) bool { return x.origin == place{other.DaemonNo, other.ResourceID} }
