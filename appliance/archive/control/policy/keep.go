package policy

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/term"
)

// missing are the places of On that have no sound copy.
func (w *world) missing(r *Rule, c *copies.Content) (list []Place) {
	for _, p := range r.On {
		if x := c.At(w.machine(p.Daemon).No); x == nil || !x.Sound() {
			list = append(list, p)
		}
	}
	return list
}

// counted is how many copies the policy has, and that in words. A source that is about to go is not one of them.
func (pl *planner) counted(c *copies.Content) (int, string) {
	want := pl.p.Rule.Copies
	if n := c.Independent(); n < want {
		why := fmt.Sprintf("%d of %s", n, copiesText(want))
		if n < len(soundDaemons(c)) {
			why += " (those at " + strings.Join(soundDaemons(c), " and ") + " share bytes or a disk)"
		}
		return n, why
	}
	if due, why := pl.due(c); due && pl.needs(c, pl.p.source(c)) == nil {
		source := pl.p.source(c)
		n := c.IndependentAmong(func(x *copies.Copy) bool { return x.DaemonNo != source.DaemonNo })
		return n, fmt.Sprintf("%s, and without %s there would be %d of %s", why, source.Daemon, n, copiesText(want))
	}
	return want, ""
}

func soundDaemons(c *copies.Content) (names []string) {
	for _, x := range c.Copies {
		if x.Sound() && !slices.Contains(names, x.Daemon) {
			names = append(names, x.Daemon)
		}
	}
	return names
}

// keep finds the next copy to make; it comes to nothing when none is lacking. A place that must have one and cannot get it
// does not keep the content from another.
func (pl *planner) keep(c *copies.Content) (out outcome) {
	missing := pl.missing(&pl.p.Rule, c)
	for _, p := range missing {
		o := pl.copyTo(c, p)
		switch {
		case o.step != nil && (out.step == nil || startsSooner(o.step, out.step)):
			out.step, out.why = o.step, "there must be a copy on "+o.step.Target.Name+pl.lack(c, o.step.Target)
		case out.step != nil:
		case o.why != "":
			return o
		default:
			out.note(o)
		}
	}
	if out.step == nil {
		return pl.furtherCopy(c, out)
	}
	if c.Independent()+len(missing) < pl.p.Rule.Copies {
		further := pl.furtherCopy(c, outcome{})
		if further.step != nil && startsSooner(further.step, out.step) {
			out.step, out.why = further.step, further.why
		}
	}
	return out
}

// note keeps the first problem and the earliest retry.
func (o *outcome) note(other outcome) {
	if o.problem == "" {
		o.problem, o.kind, o.targetNo = other.problem, other.kind, other.targetNo
	}
	o.retryAt = clock.Sooner(o.retryAt, other.retryAt)
}

// startsSooner reports whether a should overtake b. Content has one step at a time, so one that cannot start delays every copy.
func startsSooner(a, b *Step) bool { return a.Target.Online && !b.Target.Online }

// furtherCopy adds to out the next copy outside On, if the content has too few.
func (pl *planner) furtherCopy(c *copies.Content, out outcome) outcome {
	have, why := pl.counted(c)
	if have >= pl.p.Rule.Copies {
		return out
	}
	var (
		best    *Step
		refusal outcome
		unnamed []string // daemons that could take a copy if the policy named them
	)
	for _, p := range pl.others {
		m := pl.machine(p.Daemon)
		if x := c.At(m.No); x != nil && x.Sound() || pl.wasGivenUp(c, m.No) {
			continue
		}
		if pl.mustBeNamed(c, m, have) {
			unnamed = append(unnamed, m.Name)
			continue
		}
		o := pl.copyTo(c, p)
		if o.step == nil && o.why != "" {
			return o
		}
		refusal.note(o)
		out.retryAt = clock.Sooner(out.retryAt, o.retryAt)
		if o.step != nil && (best == nil || pl.better(c, o.step, best)) {
			best = o.step
		}
	}
	if best == nil {
		if i := slices.IndexFunc(c.Copies, func(x *copies.Copy) bool { return x.Damaged > 0 }); i >= 0 && refusal.problem == "" {
			refusal = rotten(c.Copies[i].Daemon)
		}
		refusal.problem = why + "; " + cmp.Or(refusal.problem, pl.noOtherDaemon(unnamed))
		out.note(refusal)
		return out
	}
	out.step, out.why = best, why+pl.lack(c, best.Target)
	return out
}

// lack says what the copy of a folder lacks; "" if the daemon has none.
func (pl *planner) lack(c *copies.Content, target *batch.Machine) string {
	for _, r := range c.Relations {
		if r.PolicyNo == pl.p.No && r.CopyDaemonNo == target.No && r.Lacking() > 0 {
			return "; the copy at " + target.Name + " " + r.Lack(c.Name)
		}
	}
	return ""
}

func (pl *planner) noOtherDaemon(unnamed []string) string {
	if len(unnamed) > 0 {
		return strings.Join(unnamed, " or ") + " gets a copy only if you name it among the policy's targets"
	}
	const invite = "no other daemon may take one (add a machine with `signalbox daemons invite`"
	if len(pl.p.Rule.To) > 0 {
		return invite + ", and name it among the policy's targets)"
	}
	return invite + ")"
}

func rotten(daemon string) outcome {
	return problemf("the copy at %s is corrupt; "+term.RepairContent+" fixes that", daemon)
}

// better prefers a daemon that is online; then one with a copy to add to or a part of the selection; then the one that is
// queued already, so that a plan holds still; then the order of To, or without that the most room.
func (pl *planner) better(c *copies.Content, a, b *Step) bool {
	queued := func(s *Step) bool {
		return slices.ContainsFunc(pl.attempts[c.Key], func(t attempt) bool {
			return t.policyNo == pl.p.No && t.state == batch.Queued && t.targetNo == s.Target.No
		})
	}
	hasPart := func(s *Step) bool {
		x := c.At(s.Target.No)
		return x != nil && x.LacksSelected
	}
	switch {
	case a.Target.Online != b.Target.Online:
		return a.Target.Online
	case a.Request.AddOnly != b.Request.AddOnly:
		return a.Request.AddOnly
	case hasPart(a) != hasPart(b):
		return hasPart(a)
	case queued(a) != queued(b):
		return queued(a)
	}
	roomA, _ := pl.room(a.Target.No, a.Root)
	roomB, _ := pl.room(b.Target.No, b.Root)
	return len(pl.p.Rule.To) == 0 && roomA > roomB
}

func (r *Rule) keepFree() uint64 { return cmp.Or(r.KeepFree, archive.DefaultKeepFreeBytes) }

// SmallReserve is the space to keep free that is proposed for a nearly full disk.
const SmallReserve = 64 << 20

// SmallReserveCommand lets the policy use most of the space that it keeps free; "" if that is little already.
func (p *Policy) SmallReserveCommand() string {
	if p.Rule.keepFree() <= SmallReserve {
		return ""
	}
	return fmt.Sprintf("signalbox policies update %s --keep-free %dMiB --enable", human.ShellWord(p.Name), SmallReserve>>20)
}

// room is what the steps so far leave below a root.
func (pl *planner) room(daemonNo int64, root string) (bytes uint64, known bool) {
	for _, e := range pl.roots[daemonNo] {
		if e.GetRootId() == root && e.GetError() == nil {
			taken := pl.p.Rule.keepFree() + pl.promised[spot{daemonNo, root}]
			return e.GetFreeBytes() - min(taken, e.GetFreeBytes()), true
		}
	}
	return 0, false
}

// sender is the best sound copy from which a route leads to the daemon.
func (pl *planner) sender(c *copies.Content, targetNo int64) (best *copies.Copy) {
	source, top := pl.p.source(c), -1
	for _, x := range c.Copies {
		ready, routed := pl.routes[way{x.DaemonNo, targetNo}]
		rank := 0
		for _, good := range []bool{x.Online, ready, x == source} {
			if rank *= 2; good {
				rank++
			}
		}
		if routed && x.Sound() && rank > top {
			best, top = x, rank
		}
	}
	return best
}

// activation leaves a torrent stopped if the rule says so. So it does a selection at a directory's daemon, whose library could
// hand it to a client only whole.
func (pl *planner) activation(x *copies.Copy, targetNo int64) pb.ActivationPolicy {
	if pl.p.Rule.LeaveStopped || x.Summary.GetPartialSelection() && !pl.hasClient(targetNo) {
		return pb.ActivationPolicy_ACTIVATION_POLICY_LEAVE_STOPPED
	}
	return pb.ActivationPolicy_ACTIVATION_POLICY_UNSPECIFIED
}

func (w *world) hasClient(daemonNo int64) bool {
	return slices.ContainsFunc(w.roots[daemonNo], func(e *pb.StorageEntry) bool { return e.GetBackend() != nil })
}

// targetRoot is the root that a policy names, or else the one called as the source's, or else the only one.
func (w *world) targetRoot(target *batch.Machine, named, sourceRoot string) (root, problem string) {
	roots, want := w.roots[target.No], cmp.Or(named, sourceRoot)
	switch {
	case len(roots) == 0: // it has not reported them yet
		return named, ""
	case slices.ContainsFunc(roots, func(e *pb.StorageEntry) bool { return e.GetRootId() == want }):
		return want, ""
	case named != "":
		return "", fmt.Sprintf("daemon %s has no content root %s", target.Name, named)
	case w.can(target.No, archive.CapDestination): // its only root is another directory's backup
		return "", fmt.Sprintf("daemon %s holds only the backups that `signalbox folders list` shows", target.Name)
	case len(roots) > 1:
		return "", fmt.Sprintf("daemon %s has %d content roots; name one in the policy, as %s:%s", target.Name, len(roots), target.Name, roots[0].GetRootId())
	}
	return roots[0].GetRootId(), ""
}

// mayBeRepack reports a torrent whose place at a target is taken by one that was deleted at the source. Equal sizes do not make it a
// cross-seed of that one. there is its own copy at the target, or nil.
func (pl *planner) mayBeRepack(from, there *copies.Copy, occupant *copies.Content) bool {
	beside := occupant.At(from.DaemonNo)
	return there == nil && beside == nil && len(from.Members) == 0 && pl.deleted(occupant)
}

// copyTo is the transfer to a place, or what stands in its way.
func (pl *planner) copyTo(c *copies.Content, p Place) outcome {
	target := pl.machine(p.Daemon)
	there, from := c.At(target.No), pl.sender(c, target.No)
	open, _ := pl.jobOn(c)
	if source := pl.p.source(c); source != nil && source.Sound() && !isTorrent(c) && (len(c.Held) > 0 || len(pl.folders.byName[c.Name]) > len(c.Copies)) {
		if _, routed := pl.routes[way{source.DaemonNo, target.No}]; routed { // only the source can update a copy that differs
			from = source
		}
	}
	switch {
	case target.No == 0:
		return problemf("a daemon that the policy names is forgotten")
	case open.trash && open.sourceNo == target.No:
		return open.blocksCopy()
	case there != nil && there.Verifying:
		return waitf("the copy at %s is being verified", target.Name)
	case there != nil && there.Summary.GetBackendState() == pb.BackendState_BACKEND_STATE_DOWNLOADING && there.Downloading():
		if advice := pl.misplaced(c, target); advice != "" {
			return problemf("%s", advice)
		}
		return waitf("%s is downloading it", target.Name)
	case there != nil && there.Outside():
		return problemf("move it into a content root with the torrent client of %s", target.Name)
	case there != nil && there.Damaged > 0:
		return rotten(target.Name)
	case pl.p.Enabled && slices.ContainsFunc(pl.givenUp[c.Key], func(g givenUp) bool { return g.daemonNo == target.No && g.at.After(pl.p.UpdatedAt) }):
		// It covers the content only since then. Given up before it was enabled, the copy back was in its dry run.
		return problemf("another policy has evicted it at %s; "+term.RetryPolicy+" copies it back", target.Name)
	case from == nil && pl.p.source(c) != nil && pl.p.source(c).Damaged > 0:
		return rotten(pl.p.source(c).Daemon)
	case from == nil && pl.p.source(c) == nil: // a policy creates routes only from its source
		return problemf("no route leads from %[1]s to %[2]s (create one: `signalbox routes create %[3]s-to-%[2]s --from %[3]s --to %[2]s`)",
			strings.Join(soundDaemons(c), " or "), target.Name, soundDaemons(c)[0])
	case from == nil:
		return problemf("no route leads from %s to %s", strings.Join(soundDaemons(c), " or "), target.Name)
	}
	if !isTorrent(c) && pl.hashingAt(target, c.Name) {
		return waitf("daemon %s has not hashed its copy yet", target.Name)
	}
	d := batch.Destination(from.Summary, &pb.Destination{ContentRootId: p.Root}, nil)
	if there != nil && there.Summary.GetContentRootId() != "" { // a part that is there is completed where it lies
		d.ContentRootId, d.RelativeDir = there.Summary.GetContentRootId(), there.Summary.GetRelativeDir()
	} else {
		var problem string
		d.ContentRootId, problem = pl.targetRoot(target, p.Root, from.Summary.GetContentRootId())
		if problem != "" {
			return outcome{problem: problem}
		}
	}
	s := &Step{Source: pl.machines[from.DaemonNo], Target: target, Root: d.ContentRootId, Bytes: max(c.Bytes, copies.OwnBytes(from.Summary)),
		Request: job.Request{Operation: transfer, Source: from.DaemonID, Target: target.ID, ResourceID: from.ResourceID, Destination: d,
			Selection: backend.SelectionToken(from.Summary),
			Policies:  &pb.JobPolicies{KeepFreeBytes: pl.p.Rule.KeepFree, Activation: pl.activation(from, target.No)}}}
	if !isTorrent(c) {
		s.Request.Ignore, s.Request.LeaveOut = pl.p.Rule.Ignore, true
	}
	place := path.Join(d.ContentRootId, d.RelativeDir, inventory.NameOf(from.Summary))
	s.into = spot{target.No, place}
	old := pl.occupant(target.No, place)
	if source := pl.p.source(c); source != nil && !isTorrent(c) {
		owner := pl.claiming[s.into]
		if old.Copy != nil {
			owner = pl.owner(source, old.Copy)
		}
		if owner != nil && owner != source {
			return collision(source, owner, target.Name)
		}
	}
	switch {
	case old.Copy != nil && old.Content.Key == c.Key:
		s.Bytes -= min(s.Bytes, there.Summary.GetCompletedSelectedBytes())
		s.Request.AddOnly = !isTorrent(c)
	case old.Copy == nil || mayShare(c, from, old.Content) && !pl.mayBeRepack(from, there, old.Content):
		s.Bytes -= min(s.Bytes, pl.broughtByGroup(from, target.No))
	case isTorrent(c) && pl.deleted(old.Content): // an upgrade under the same name
		_, hash, _ := strings.Cut(copies.ShortKey(c.Key), ":")
		d.RelativeDir = path.Join(d.RelativeDir, hash)
	default:
		if o := pl.updateCopy(c, from, old, s); o != (outcome{}) {
			return o
		}
	}
	if o, held := pl.held(c, transfer, target.No); held {
		return o
	}
	if room, known := pl.room(target.No, s.Root); known && s.Bytes > room {
		o := problemf("daemon %s has no space for %s below root %s, where %s must stay free", target.Name, human.Size(s.Bytes), s.Root,
			human.Size(pl.p.Rule.keepFree()))
		o.kind, o.targetNo = noSpace, target.No
		return o
	}
	return outcome{step: s}
}
