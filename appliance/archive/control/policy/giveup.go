package policy

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/durationpb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/backups"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/term"
)

// needs is a policy that wants a copy at the daemon of this one; nil when there is none.
func (w *world) needs(c *copies.Content, x *copies.Copy) *Policy {
	for _, q := range w.policies {
		if slices.ContainsFunc(q.Rule.On, func(p Place) bool { return p.Daemon == x.DaemonID }) && w.covers(q, c) {
			return q
		}
	}
	return nil
}

// spare finds out whether every policy that covers the content, enabled or not, stays met without the source. Only copies count
// whose daemons are online and that were read back lately, and only as many as are known to be on different disks.
// unread is a copy that would count if it were.
func (pl *planner) spare(c *copies.Content, source *copies.Copy) (obstacle outcome, unread *copies.Copy) {
	if q := pl.needs(c, source); q != nil {
		return problemf("the source cannot be evicted: policy %s requires a copy at %s", q.Name, source.Daemon), nil
	}
	stays := func(x *copies.Copy) bool { return x.DaemonNo != source.DaemonNo && x.Sound() }
	online := func(x *copies.Copy) bool { return stays(x) && x.Online }
	proven := func(x *copies.Copy) bool {
		return online(x) && x.SinceRead == "" && pl.now.Sub(x.ReadAt) <= copies.DefaultMaxAge
	}
	for _, q := range pl.policies {
		if !pl.covers(q, c) {
			continue
		}
		c := c.Under(q.No)
		first := func(is, isNot func(*copies.Copy) bool) *copies.Copy {
			return c.Copies[slices.IndexFunc(c.Copies, func(x *copies.Copy) bool { return is(x) && !isNot(x) })]
		}
		want := q.Rule.Copies
		if missing := pl.missing(&q.Rule, c); len(missing) > 0 {
			o := waitf("the source stays until %s has the copy that policy %s requires", pl.nameOf(missing[0].Daemon), q.Name)
			if !q.Enabled {
				o = problemf("%s, which is not enabled", o.why)
			}
			return o, nil
		}
		switch n := c.IndependentAmong(stays); {
		case n < want:
			return problemf("the source cannot be evicted: policy %s keeps %s, and %d would stay", q.Name, copiesText(want), n), nil
		case c.IndependentAmong(online) < want:
			return waitf("the source stays while %s", first(stays, online).Unreachable()), nil
		case !c.Apart(want, online):
			return problemf("the source cannot be evicted: policy %s keeps %s, and %s", q.Name, copiesText(want), c.Doubt(want, online)), nil
		case !c.Apart(want, proven):
			unread = first(online, proven)
		}
		for _, p := range q.Rule.On {
			if x := c.At(pl.machine(p.Daemon).No); !x.Online {
				return waitf("the source stays while %s", x.Unreachable()), nil
			} else if !proven(x) {
				unread = x
			}
		}
	}
	return outcome{}, unread
}

// giveUp is the eviction of a source that is due, or the adoption that must come before it.
func (pl *planner) giveUp(c *copies.Content) outcome {
	source, g := pl.p.source(c), pl.p.Rule.GiveUp
	if o, held := pl.heldAfterRestore(c); held {
		return o
	}
	if o, stays := pl.staysRestored(source); stays {
		return o
	}
	if pl.p.Rule.ReviewEvictions {
		return problemf("the source is not evicted: since the upgrade, the policy takes cross-seeded torrents as a group, and its ignore patterns "+
			"apply neither inside .git nor with ? or […] to letters such as é; check that, and run `signalbox policies enable %s`", pl.p.Name)
	}
	if pl.clockBehind {
		o := waitf("the source stays while the server's clock is behind")
		o.retryAt = pl.now.Add(afterFailedLook)
		return o
	}
	if o, found := pl.borrowedCopy(c, source); found {
		return o
	}
	if o, waits := pl.awaitBackups(c, source); waits {
		return o
	}
	obstacle, unread := pl.spare(c, source)
	if obstacle != (outcome{}) {
		return obstacle
	}
	if o, waits := pl.awaitGroup(source); waits {
		return o
	}
	if pl.purgedTorrents[spotOf(source)] {
		return waitf("it was added again after its eviction, so the source stays until you evict it %s", term.ByEviction)
	}
	if pl.restoredSources[spotOf(source)] {
		return waitf("a user has restored it, so the source stays until you evict it %s", term.ByEviction)
	}
	if j, ok := pl.transferOf(c); ok {
		return pl.behind(j)
	}
	if o, held := pl.held(c, evict, 0); held {
		return o
	}
	var (
		basis  *batch.Commit
		keeper *copies.Copy
	)
	// The eviction leaves what its keeper lacks, so a copy that cannot store all files must be the keeper.
	partial := slices.DeleteFunc(slices.Clone(c.Held), func(r *copies.Relation) bool { return r.Unfit.Count == 0 || !r.Copy.Sound() })
	if len(partial) > 1 {
		return problemf("the source is not evicted: neither %s nor %s can store all of its files", partial[0].Copy.Daemon, partial[1].Copy.Daemon)
	}
	if len(partial) == 1 && !partial[0].Copy.Online {
		return waitf("the source stays while %s", partial[0].Copy.Unreachable())
	}
	candidates := pl.keepers(c, source)
	if len(partial) == 1 {
		candidates = []*copies.Copy{partial[0].Copy}
	}
	for _, x := range candidates {
		if b := pl.basis(source, x); keeper == nil || b != nil && (basis == nil || b.JobNo > basis.JobNo) {
			basis, keeper = b, x
		}
	}
	if unread == nil && basis == nil {
		unread = keeper
	}
	_, why := pl.due(c)
	if unread != nil && unread.SinceRead == copies.Touched {
		o := waitf("the source stays until the copy at %s has been read again: its files were touched after their verification", unread.Daemon)
		o.retryAt = pl.now.Add(afterFailedLook)
		return o
	}
	if unread != nil {
		if o, held := pl.held(c, adopt, unread.DaemonNo); held {
			return o
		}
		m := pl.machines[unread.DaemonNo]
		return outcome{why: fmt.Sprintf("%s, and the copy at %s must be verified first", why, m.Name), step: &Step{Source: m, Target: m,
			Request: job.Request{Operation: adopt, Source: m.ID, Target: m.ID, ResourceID: unread.ResourceID,
				Policies: &pb.JobPolicies{Activation: pl.activation(unread, m.No)}}}}
	}
	req := job.Request{Operation: evict, Source: source.DaemonID, Target: keeper.DaemonID, ResourceID: source.ResourceID, Parent: basis.Job,
		AllowLibraryLinks: g.AllowLibraryLinks, AllowAttributeLoss: g.AllowAttributeLoss,
		Policies: &pb.JobPolicies{Activation: pl.activation(keeper, keeper.DaemonNo)}}
	if !isTorrent(c) {
		req.Ignore, req.LeaveOut = pl.p.Rule.Ignore, true
	}
	if g.Retention != nil {
		req.Policies.TrashRetention = durationpb.New(*g.Retention)
	}
	stay := c.IndependentAmong(func(x *copies.Copy) bool { return x.DaemonNo != source.DaemonNo })
	return outcome{why: fmt.Sprintf("%s; %s will stay", why, copiesText(stay)),
		step: &Step{Source: pl.machines[source.DaemonNo], Target: pl.machines[keeper.DaemonNo], Request: req}}
}

// restoredStays is how long a policy leaves a folder at its source after a user has restored files to it.
const restoredStays = 7 * day

// staysRestored gives a user the time to work with what they have asked for. It ends by itself, since the folder may refill.
func (pl *planner) staysRestored(source *copies.Copy) (o outcome, stays bool) {
	folder := path.Join(source.Summary.GetRelativeDir(), inventory.NameOf(source.Summary)) + "/"
	for _, r := range pl.restores {
		for _, part := range r.Parts {
			isInto := part.Path == "" || strings.HasPrefix(folder, part.Path+"/") || strings.HasPrefix(part.Path, folder)
			if isInto && !r.IsBeside && part.To.ID == source.DaemonID && part.Root == source.Summary.GetContentRootId() {
				o, stays = waitf("it was restored, so the source stays for a week, unless you evict it %s", term.ByEviction), true
				o.retryAt = r.UpdatedAt.Add(restoredStays)
			}
		}
	}
	return o, stays && archive.IsFolderID(source.ResourceID)
}

// keepers are the copies that an eviction may rest on. It reserves one until its purge, so the daemons that the policy names come
// first, then its other targets, and of those the ones that are not allowed to be away. Before all that comes a daemon that can take
// over the seeding of a private torrent.
func (pl *planner) keepers(c *copies.Content, source *copies.Copy) []*copies.Copy {
	list := slices.DeleteFunc(slices.Clone(c.Copies), func(x *copies.Copy) bool { return x.DaemonNo == source.DaemonNo || !x.Sound() || !x.Online })
	mayBePrivate := isTorrent(c) && source.Summary.GetPrivacy() != pb.Privacy_PRIVACY_PUBLIC
	for _, worse := range []func(*copies.Copy) bool{
		func(x *copies.Copy) bool {
			return mayBePrivate && !pl.hasClient(x.DaemonNo) && !pl.can(x.DaemonNo, archive.CapStartsWhole)
		},
		func(x *copies.Copy) bool { // only a backup records the eviction
			return pl.p.backsUp(c.Key) && !slices.ContainsFunc(pl.backupsFrom(source), func(b backups.Status) bool { return b.Ends().Writes(x) })
		},
		func(x *copies.Copy) bool { return !pl.p.Rule.names(x.DaemonID) },
		func(x *copies.Copy) bool { return !isTorrent(c) && !pl.mayCopyTo(pl.p, pl.machines[x.DaemonNo]) },
		func(x *copies.Copy) bool { return x.Away.Allowed > 0 },
		pl.mayBeRemovable,
	} {
		if better := slices.DeleteFunc(slices.Clone(list), worse); len(better) > 0 {
			list = better
		}
	}
	return list
}

// mayBeRemovable reports a copy that any policy lets be away. Disabling that policy does not take the disk out of its drawer.
func (w *world) mayBeRemovable(x *copies.Copy) bool {
	return slices.ContainsFunc(w.policies, func(q *Policy) bool { return q.Rule.MaxAway > 0 && q.Rule.names(x.DaemonID) })
}

// basis is the newest job that has made or verified a copy; nil if there is none.
func (pl *planner) basis(source, keeper *copies.Copy) *batch.Commit {
	b := pl.commits.Basis(source.DaemonNo, source.Summary.GetResource(), keeper.DaemonNo)
	if pl.folders.byID[spotOf(keeper)].Copy == nil || b != nil && b.Copy.GetResourceId() == keeper.ResourceID {
		return b
	}
	return pl.commits.Basis(source.DaemonNo, keeper.Summary.GetResource(), keeper.DaemonNo)
}

// admits reports whether a step that was planned earlier is still wanted and safe.
func (pl *planner) admits(c *copies.Content, it *batch.Item) bool {
	c = pl.scope(pl.p, c)
	if _, busy := pl.underWay(c); busy || !pl.p.Enabled || !pl.covers(pl.p, c) {
		return false
	}
	switch it.Request.Operation {
	case transfer:
		from, there := c.At(it.SourceNo), c.At(it.TargetNo)
		if from == nil || !from.Sound() || there != nil && (there.Verifying || there.Damaged > 0 || there.Complete) {
			return false
		}
		if it.Request.AddOnly { // its comparisons may be out of date
			return true
		}
		have, _ := pl.counted(c)
		return have < pl.p.Rule.Copies || slices.ContainsFunc(pl.p.Rule.On, func(p Place) bool { return p.Daemon == it.Request.Target })
	case evict:
		if due, _ := pl.due(c); !due || pl.p.source(c).ResourceID != it.Request.ResourceID {
			return false
		}
		if _, held := pl.heldAfterRestore(c); held {
			return false
		}
		if pl.p.Rule.ReviewEvictions {
			return false
		}
		_, stays := pl.staysRestored(pl.p.source(c))
		if _, waits := pl.awaitBackups(c, pl.p.source(c)); waits || stays {
			return false
		}
		obstacle, unread := pl.spare(c, pl.p.source(c))
		return obstacle == outcome{} && unread == nil
	}
	return true
}
