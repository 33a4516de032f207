package policy

import (
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/term"
)

// otherSeeder is a copy that seeds in a torrent client, if the step starts the torrent in another one.
func (pl *planner) otherSeeder(c *copies.Content, s *Step) *copies.Copy {
	r := &s.Request
	if r.Operation == evict || r.Policies.GetActivation() == pb.ActivationPolicy_ACTIVATION_POLICY_LEAVE_STOPPED || !pl.hasClient(s.Target.No) ||
		r.Operation == transfer && c.At(s.Source.No).Summary.GetStopped() {
		return nil
	}
	if i := slices.IndexFunc(c.Copies, func(x *copies.Copy) bool {
		return x.DaemonNo != s.Target.No && pl.hasClient(x.DaemonNo) && x.Summary.GetBackendState() == pb.BackendState_BACKEND_STATE_SEEDING
	}); i >= 0 {
		return c.Copies[i]
	}
	return nil
}

// privateNotes warn of steps that make a private torrent seed from two machines. Older clients do not list that flag.
func privateNotes(decisions []Decision) (notes term.Sentences) {
	for _, kind := range []struct {
		privacy pb.Privacy
		one     string
		many    string
	}{{pb.Privacy_PRIVACY_PRIVATE, "private torrent", "private torrents"},
		{pb.Privacy_PRIVACY_UNSPECIFIED, "torrent that may be private", "torrents that may be private"}} {
		var found []*Decision
		for i := range decisions {
			if d := &decisions[i]; d.seeder != nil && d.seeder.Summary.GetPrivacy() == kind.privacy {
				found = append(found, d)
			}
		}
		if len(found) > 0 {
			d := found[0]
			notes = append(notes, term.Say("%s would seed from two machines, such as %s from %s and %s, which a tracker may forbid; "+
				"to avoid that, leave the copies stopped ("+term.LeaveStopped+")", human.Plural(len(found), kind.one, kind.many), d.Name, d.seeder.Daemon,
				d.Step.Target.Name))
		}
	}
	return notes
}
