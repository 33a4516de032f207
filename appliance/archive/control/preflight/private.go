package preflight

import (
	"context"
	"maps"
	"slices"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/term"
	"signalbox/store"
)

// A private tracker may ban an account that seeds one torrent from two machines. So no job starts a private torrent while another
// daemon seeds it, and the eviction of the last such daemon starts the copy.

// findSeeders reads the listings, of which those of source and target have just been fetched.
func (p *collector) findSeeders(ctx context.Context, f *Facts) error {
	if !f.SourceTree.Header.GetTorrent().GetPrivate() {
		return nil
	}
	return p.store.View(ctx, func(tx store.Reader) (err error) {
		f.seeders, err = job.Seeders(tx, f.Resource.GetResource().GetResourceId())
		return err
	})
}

// maySeedAtTarget reports a private torrent that the target could seed and does not, unless it is to stay stopped.
func (f *Facts) maySeedAtTarget() bool {
	return f.SourceTree.Header.GetTorrent().GetPrivate() && f.seeders[f.Target.Ref.No] == "" &&
		(f.Target.Has(archive.CapAddVerified) || f.Target.Has(archive.CapStartsWhole)) &&
		f.Policies.GetActivation() != pb.ActivationPolicy_ACTIVATION_POLICY_LEAVE_STOPPED
}

// rival names a daemon that seeds the private torrent which a transfer or an adoption is about to start; "" if there is none.
func (f *Facts) rival() string {
	if f.Operation == evict || len(f.seeders) == 0 || !f.maySeedAtTarget() {
		return ""
	}
	return slices.Min(slices.Collect(maps.Values(f.seeders)))
}

func (f *Facts) onlySourceSeeds() bool {
	return len(f.seeders) == 1 && f.seeders[f.Source.Ref.No] != ""
}

// keepOneSeeder leaves the copy stopped, unless the user has asked to start it.
func (f *Facts) keepOneSeeder(asked *pb.JobPolicies) {
	if asked.GetActivation() != 0 {
		return
	}
	if f.awaits = f.rival(); f.awaits != "" {
		f.Policies.Activation = pb.ActivationPolicy_ACTIVATION_POLICY_LEAVE_STOPPED
	}
}

// startsCopy reports an eviction after which the target is to seed. The source may have stopped since it was copied, as it does at
// its share limit.
func (f *Facts) startsCopy() bool {
	ranWhenCopied := f.Parent.GetOperation() == transfer && !f.Parent.GetDestination().GetStopped()
	return f.Operation == evict && f.maySeedAtTarget() && (f.onlySourceSeeds() || len(f.seeders) == 0 && ranWhenCopied)
}

// startsAfterMove reports a move whose eviction will start the copy.
func (f *Facts) startsAfterMove() bool { return f.EvictAfter && f.awaits != "" && f.onlySourceSeeds() }

func (f *Facts) privateWarnings() (out term.Sentences) {
	switch rival := f.rival(); {
	case f.startsCopy(), f.startsAfterMove():
		out.Addf("private_handed_over", "the torrent is private, so it starts at daemon %s once it has left daemon %s", f.Target.Name, f.Source.Name)
	case f.awaits != "":
		out.Addf("private_stays_stopped", "the torrent is private and seeds at daemon %s, so it stays stopped at daemon %s until it is evicted there ("+
			term.Start+")", f.awaits, f.Target.Name)
	case rival != "":
		out.Addf("private_seeds_twice", "the torrent is private and would seed from both daemon %s and daemon %s, which its tracker may forbid; "+
			"to avoid that, leave the copy stopped ("+term.LeaveStopped+")", rival, f.Target.Name)
	}
	return out
}
