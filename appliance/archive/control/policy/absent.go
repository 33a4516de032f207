package policy

import (
	"slices"
	"strings"

	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
)

// vanished reports that a daemon has listed the copy which an attempt read or made there, so that it is lost if it is not listed now.
func (w *world) vanished(a attempt, daemonNo int64) bool {
	// An eviction has found the copies listed, and its restore has ended the record of their loss.
	if slices.ContainsFunc(w.attempts[a.key], func(b attempt) bool { return b.restoredNo > a.jobNo }) {
		return true
	}
	id, key := a.resourceID, a.key
	if commit := w.commits.OfJob(a.jobNo); commit != nil && daemonNo == a.targetNo {
		id = commit.Copy.GetResourceId()
		if isFolderKey(key) { // the copy may have more files than its source
			key = copies.KeyOf(commit.Copy.GetIdentity())
		}
	}
	return slices.ContainsFunc(w.absent[key], func(x copies.Absence) bool { return x.DaemonNo == daemonNo && x.ResourceID == id && x.State != "" })
}

// alteredSince reports that the folder which a transfer left at its target was listed with other files afterwards. An emptied
// one does not count: it may be a mount point.
func (w *world) alteredSince(a attempt) bool {
	commit := w.commits.OfJob(a.jobNo)
	if commit == nil {
		return false
	}
	now := w.folders.byID[spot{a.targetNo, commit.Copy.GetResourceId()}]
	return now.Copy != nil && now.Content.Bytes > 0 && !now.Copy.SeenAt.Before(a.endedAt) && now.Content.Key != copies.KeyOf(commit.Copy.GetIdentity())
}

// misplaced is the advice for a copy whose torrent client now looks in another folder; "" if the daemon has no such copy.
func (w *world) misplaced(c *copies.Content, m *batch.Machine) string {
	for _, a := range w.absent[c.Key] {
		if a.DaemonNo == m.No && a.Cause == copies.OtherFolder {
			return a.Cause.Advice(m.Name, a.Root, a.Dir)
		}
	}
	return ""
}

// cause says what has become of the copies that no longer count; "" if nothing is known.
func (pl *planner) cause(c *copies.Content) string {
	var parts []string
	said, sourceNo := map[int64]bool{}, pl.machine(pl.p.Rule.Source).No
	say := func(no int64, text string) {
		if x := c.At(no); !said[no] && (x == nil || !x.Sound()) {
			said[no], parts = true, append(parts, text)
		}
	}
	for _, x := range c.Copies {
		if x.Outside() {
			say(x.DaemonNo, copies.Outside.Text(x.Daemon))
		}
	}
	if pl.dropped(pl.p, c) && !said[sourceNo] {
		said[sourceNo] = true
		parts = append(parts, pl.nameOf(pl.p.Rule.Source)+" no longer has it")
	}
	for _, a := range pl.absent[c.Key] {
		if m := pl.machines[a.DaemonNo]; m != nil && a.State != "" && !c.OnlyCorrupt(a) {
			say(m.No, a.Cause.Text(a.State, m.Name))
		}
	}
	if x := pl.p.source(c); x != nil && c.Independent() > 0 && !x.Verifying && !x.Downloading() && x.Damaged == 0 {
		say(sourceNo, "the copy at "+x.Daemon+" is incomplete")
	}
	return strings.Join(parts, "; ")
}

// checkingDaemon returns a daemon that is about to say whether its copy is gone or has only moved; nil if there is none.
func (pl *planner) checkingDaemon(absent []copies.Absence) *batch.Machine {
	for _, a := range absent {
		if m := pl.machines[a.DaemonNo]; a.Checking && m != nil && m.Online {
			return m
		}
	}
	return nil
}

// isListed reports content that some daemon still has, which no check can find lost.
func (pl *planner) isListed(key string) bool {
	return slices.ContainsFunc(pl.contents, func(c *copies.Content) bool { return c.Key == key && len(c.Copies) > 0 })
}

// lost decides about the members that no daemon lists any more, and whose absence nobody has dismissed.
func (pl *planner) lost(decided map[string]bool) (list []Decision) {
	for key, absent := range pl.absent {
		if _, member := pl.members[heldKey{pl.p.No, key}]; !member || decided[key] {
			continue
		}
		d := pl.missed(key, absent[0].Name)
		if m := pl.checkingDaemon(absent); m != nil && d.Verdict == Unmet && !pl.isListed(key) {
			d.Verdict, d.Why = Waiting, "daemon "+m.Name+" no longer lists it, and is checking its disk"
		}
		if d.Verdict == Unmet {
			cause := pl.cause(&copies.Content{Key: key})
			if cause == "" { // its daemons have yet to check their disks
				continue
			}
			d.Dropped, d.Why = true, cause+": no copy is left in any inventory"+forgetAdvice
		}
		list = append(list, d)
	}
	return list
}
