package copies

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "signalbox/appliance/archive/archivepb"
)

// RootRestore is the mode, owner and time for the directory that the folders of a root are restored into.
type RootRestore struct {
	Root    string
	State   *pb.DirectoryState
	Differs bool // from what the directory has now
}

// bestKeepers lists the roots that a restore goes into, each with the copy that has the best record of it.
func bestKeepers(r *Restoration, at time.Time) (ids []string, best map[string]*Keeper) {
	best = map[string]*Keeper{}
	for _, f := range r.Folders {
		if f.Dir != "" {
			continue
		}
		other := best[f.Root]
		if other == nil {
			ids = append(ids, f.Root)
		}
		if other == nil || knowsRootBetter(f.From.recorded, other.recorded, at) {
			best[f.Root] = f.From
		}
	}
	return ids, best
}

// addRoots finds what the roots themselves were, and says where that does not come back.
func (c *catalog) addRoots(r *Restoration, fit []*Keeper, w RestoreWish) {
	ids, best := bestKeepers(r, w.At)
	for _, id := range ids {
		there, o := c.root(r.To.No, id), best[id].recorded
		warn := func(why string) {
			r.Warnings = append(r.Warnings, fmt.Sprintf("%s itself %s", c.label(Location{r.To.No, id}), why))
		}
		const stays = "keeps its mode, owner and time, because "
		isHome := r.To.Name == o.GetDaemon() && id == o.GetSourceRootId()
		switch p := there.GetPublishing(); {
		case there == nil || p != nil && !p.GetKeepsModes():
		case o.GetSourceRoot() == nil:
			warn(stays + "the backup lacks those of the original")
		case there.GetDirectory() == nil:
			warn(stays + "its daemon has not reported them")
		case !w.Beside && !isHome && c.holdsOthers(Location{r.To.No, id}, fit):
			warn(stays + "it has other content too")
		case !w.Beside && !p.GetSetsOwner() && p.GetUid() != there.GetDirectory().GetOwnership().GetUid():
			warn(stays + "its daemon does not own it")
		default:
			if since := o.GetSourceRootSince().AsTime(); !w.At.IsZero() && since.After(w.At) {
				warn("gets the mode, owner and time that were first recorded, at " + since.Format(time.RFC3339))
			}
			state := storable(o.GetSourceRoot(), there)
			r.Roots = append(r.Roots, RootRestore{Root: id, State: state, Differs: w.Beside || !proto.Equal(state, there.GetDirectory())})
		}
	}
}

// knowsRootBetter prefers the last record up to a time, which is zero for now. A copy may have been in a drawer.
func knowsRootBetter(a, b *pb.FolderOrigin, at time.Time) bool {
	if a.GetSourceRoot() == nil || b.GetSourceRoot() == nil {
		return a.GetSourceRoot() != nil
	}
	ours, theirs := a.GetSourceRootSince().AsTime(), b.GetSourceRootSince().AsTime()
	if !at.IsZero() && (ours.After(at) || theirs.After(at)) {
		return ours.Before(theirs)
	}
	return ours.After(theirs)
}

// holdsOthers reports a root with folders that the backup never had. Its mode may be there for their sake.
func (c *catalog) holdsOthers(root Location, fit []*Keeper) bool {
	known := map[string]bool{}
	for _, k := range fit {
		for _, name := range slices.Concat(k.formerNames, []string{k.Path}) {
			known[name] = true
		}
	}
	return slices.ContainsFunc(c.keepers, func(k *Keeper) bool {
		return k.Daemon.No == root.DaemonNo && k.Summary.GetContentRootId() == root.Path && k.isContent() && !known[k.Path]
	})
}

// storable is as much of a state as the account and the [publish] of a root allow.
func storable(was *pb.DirectoryState, root *pb.StorageEntry) *pb.DirectoryState {
	state, now, p := proto.CloneOf(was), root.GetDirectory().GetOwnership(), root.GetPublishing()
	o := state.GetOwnership()
	if p.GetDirectoryMode() != 0 {
		o.Mode = now.GetMode()
	}
	if !p.GetSetsOwner() {
		o.Uid = now.GetUid()
	}
	if p.GetFixedGroup() || !p.GetSetsOwner() && !slices.Contains(p.GetGids(), o.Gid) {
		o.Gid = now.GetGid()
	}
	return state
}
