package copies

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/kit/human"
	"signalbox/store"
)

// AbsentState is why a copy is not, or not wholly, where it was.
type AbsentState string

// The states.
const (
	Gone      AbsentState = "gone"     // its daemon has checked the disk
	Lacking   AbsentState = "lacking"  // files are missing or resized
	NotListed AbsentState = "unlisted" // its daemon does not list it, and its files are on disk or cannot be checked
	Outside   AbsentState = "outside"  // its torrent client has moved it out of the content roots
	Hashing   AbsentState = "hashing"  // its daemon will list it once it has hashed it
	InTrash   AbsentState = "trash"    // an eviction can still be undone
)

// Dismissible reports a state that does not end by itself.
func (s AbsentState) Dismissible() bool { return s != Hashing && s != InTrash }

var absentTexts = map[AbsentState]string{Gone: "its files are gone from %s", Lacking: "files are missing or resized at %s",
	NotListed: "%s no longer lists it, but may still have its files", Outside: "at %s it lies outside the content roots, where its files cannot be checked",
	Hashing: "a copy at %s is being hashed", InTrash: "it can be restored from the trash of %s"}

// Text says that the copies of these daemons are in this state.
func (s AbsentState) Text(daemons string) string { return fmt.Sprintf(absentTexts[s], daemons) }

// Absence is a copy that was listed intact, no longer is, and was not dismissed.
type Absence struct {
	DaemonNo         int64
	ResourceID, Name string
	State            AbsentState // Gone, Lacking or NotListed; "" while there is no evidence
	Cause            Cause
	Root, Dir        string // where it was last intact
	Alerted          bool   // it has raised an alert that is not dismissed
	Checking         bool   // its daemon has yet to look at its disk
}

// AbsencesKey is woken when the Absences of some content have changed.
type AbsencesKey struct{}

// Absences reads those of a key, or all for "", by key.
func Absences(tx store.Reader, key string) (map[string][]Absence, error) {
	list, err := selectAbsences(tx, key)
	all := map[string][]Absence{}
	for _, a := range list {
		x := Absence{DaemonNo: a.daemonNo, ResourceID: a.resource, Name: inventory.NameOf(a.was), Root: a.was.GetContentRootId(), Dir: a.was.GetRelativeDir()}
		var err error
		if x.Cause, err = a.cause(tx); err != nil {
			return nil, err
		}
		x.Alerted = a.alert != ""
		x.Checking = a.state == unconfirmed && a.due == dueNow
		if a.state != unconfirmed {
			x.State = AbsentState(a.state)
		}
		all[a.key] = append(all[a.key], x)
	}
	return all, err
}

// AbsentCopy is a copy that does not count, and that is not listed as it was.
type AbsentCopy struct {
	Machine    *Machine
	ResourceID string
	Summary    *pb.ResourceSummary // as it was last intact; nil for one that was never listed
	State      AbsentState
	Cause      Cause
	Alert      Alert
	Since      time.Time
	Job        uuid.UUID // the eviction
	PurgeAt    time.Time // at the earliest

	lostEvicted folder.Group
}

// withAbsent adds the absent copies of a key, or of all for "", and the content that has no others.
func withAbsent(tx store.Reader, list []*Content, only string, machines []*Machine) ([]*Content, error) {
	absences, err := selectAbsences(tx, only)
	if err != nil {
		return nil, err
	}
	trash, err := selectEvicted(tx, only)
	if err != nil {
		return nil, err
	}
	committed, err := selectCommitted(tx, only)
	if err != nil || len(absences)+len(trash)+len(committed) == 0 {
		return list, err
	}
	byKey := make(map[string]*Content, len(list))
	for _, c := range list {
		byKey[c.Key] = c
	}
	add := func(daemonNo int64, key string, a *AbsentCopy) {
		a.Machine = machineByNo(machines, daemonNo)
		if a.Machine == nil || key == "" || only != "" && key != only || byKey[key] == nil && a.State == Hashing {
			return
		}
		c := byKey[key]
		if s := a.Summary; c == nil {
			c = &Content{Key: key, Identity: s.GetResource().GetIdentity(), Name: inventory.NameOf(s), Bytes: s.GetLogicalBytes(), Files: s.GetFileCount()}
			byKey[key], list = c, append(list, c)
		}
		if a.State != Hashing || !slices.ContainsFunc(c.Absent, func(b *AbsentCopy) bool { return b.Machine == a.Machine && b.ResourceID == a.ResourceID }) {
			c.Absent = append(c.Absent, a)
		}
	}
	var hashing []*absence
	for _, a := range absences {
		state := AbsentState(a.state)
		if a.state == unconfirmed {
			if state = NotListed; a.isTree() || byKey[a.key].listed(a.place) != nil {
				if _, listed, err := selectSummary(tx, a.place); err != nil {
					return nil, err
				} else if !listed && a.due != dueNow {
					hashing = append(hashing, a)
				}
				continue
			}
		}
		if x := byKey[a.key].listed(a.place); state == NotListed && x != nil && x.Outside() {
			state = Outside
		}
		cause, err := a.cause(tx)
		if err != nil {
			return nil, err
		}
		var lost []folder.File
		if a.state == lacking {
			if lost, err = lostEvictedAt(tx, a.place); err != nil {
				return nil, err
			}
		}
		add(a.daemonNo, a.key, &AbsentCopy{ResourceID: a.resource, Summary: a.was, State: state, Cause: cause, Alert: a.alert, Since: a.since,
			lostEvicted: groupOf(lost)})
	}
	for _, t := range trash {
		was, _, err := selectSummary(tx, place{t.daemonNo, t.source.GetResourceId()})
		if err != nil {
			return nil, err
		}
		var cause Cause
		if t.ended {
			cause = EndedAtSource
		}
		key := KeyOf(t.source.GetIdentity())
		if byKey[key] == nil && plain(t.source.GetIdentity()) { // the copy that stays may have more files
			key = cmp.Or(keyAt(list, t.keeper), key)
		}
		add(t.daemonNo, key, &AbsentCopy{ResourceID: t.source.GetResourceId(), State: InTrash, Cause: cause, Since: t.at, Job: t.job,
			PurgeAt: t.purges, Summary: &pb.ResourceSummary{Resource: t.source, LogicalBytes: t.bytes, FileCount: t.files,
				ContentRootId: was.GetContentRootId(), RelativeDir: was.GetRelativeDir(), Category: was.GetCategory()}})
	}
	for _, a := range hashing {
		add(a.daemonNo, a.key, &AbsentCopy{ResourceID: a.resource, Summary: a.was, State: Hashing, Since: a.since})
	}
	for _, x := range committed {
		if byKey[x.key].listed(x.place) == nil {
			add(x.daemonNo, x.key, &AbsentCopy{ResourceID: x.resource, State: Hashing, Since: x.at})
		}
	}
	for _, c := range list {
		slices.SortStableFunc(c.Absent, func(a, b *AbsentCopy) int { return cmp.Compare(a.Machine.Name, b.Machine.Name) })
		c.judgeAbsent()
	}
	slices.SortFunc(list, func(a, b *Content) int { return a.compare(b.Name, b.Key) })
	qualify(list)
	return list, nil
}

// keyAt is the key of the content at a place; "" if there is none.
func keyAt(list []*Content, at place) string {
	for _, c := range list {
		if cmp.Or(c.own, c).listed(at) != nil {
			return c.Key
		}
	}
	return ""
}

func (c *Content) listed(p place) *Copy {
	if c != nil {
		if i := slices.IndexFunc(c.Copies, func(x *Copy) bool { return p == place{x.DaemonNo, x.ResourceID} }); i >= 0 {
			return c.Copies[i]
		}
	}
	return nil
}

func (c *Content) dismissible() bool {
	return slices.ContainsFunc(c.Absent, func(a *AbsentCopy) bool { return a.State.Dismissible() })
}

// holders names the daemons with an absent copy that fits.
func (c *Content) holders(fits func(*AbsentCopy) bool) string {
	var names []string
	for _, a := range c.Absent {
		if fits(a) {
			names = append(names, a.Machine.Name)
		}
	}
	return strings.Join(slices.Compact(names), " and ")
}

// judgeAbsent gives a verdict to content that is lost or has no listed copy, and names what is missing of other content.
func (c *Content) judgeAbsent() {
	if len(c.Absent) == 0 {
		return
	}
	for _, a := range c.Absent {
		if c.Bytes == 0 { // a torrent whose files are gone may be listed without a size
			c.Bytes, c.Files = OwnBytes(a.Summary), max(c.Files, a.Summary.GetFileCount())
		}
	}
	in := func(state AbsentState) string { return c.holders(func(a *AbsentCopy) bool { return a.State == state }) }
	lost := c.holders(func(a *AbsentCopy) bool { return a.Alert == AlertLost })
	if lost != "" && !slices.ContainsFunc(c.Copies, (*Copy).Sound) {
		c.Verdict, c.Reason = Lost, fmt.Sprintf("its files are gone from %s (deleted, or their disk is not mounted), and no other daemon has a copy", lost)
		if c.holders(func(a *AbsentCopy) bool { return a.State == InTrash && a.Cause == "" }) != "" {
			c.Reason = fmt.Sprintf("it survives only in a trash: its files are gone from %s (deleted, or their disk is not mounted)", lost)
		}
	} else {
		if len(c.Copies) == 0 {
			c.Verdict, c.Reason = Unlisted, "no daemon lists a copy"
		}
		// What is downloaded again was complete before, which makes it a loss.
		if c.Verdict == Unlisted && in(Lacking) != "" || c.Verdict == Downloading && in(Lacking)+in(Gone) != "" {
			c.Verdict, c.Reason = Incomplete, "no copy is complete"
		}
		for _, state := range []AbsentState{Gone, Lacking, NotListed, Hashing} {
			c.Reason += c.absentReasons(state)
		}
		for _, a := range c.Absent {
			if g := a.lostEvicted; g.Count > 0 {
				c.Reason += fmt.Sprintf("; the copy at %s lacks %s (evicted as %s)", a.Machine.Name, human.Count(g.Count, "file"), g.Names(""))
			}
		}
	}
	if c.Verdict != Rotten && !slices.ContainsFunc(c.Copies, (*Copy).Sound) {
		c.Reason += c.absentReasons(InTrash)
	}
}

// CountAlerts counts the absent copies with an open alert of the kind.
func (s *Service) CountAlerts(ctx context.Context, alert Alert) (n int, err error) {
	return store.Get(ctx, s.store, func(tx store.Reader) (int, error) { return countAlerts(tx, alert) })
}
