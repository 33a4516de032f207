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
	if r.Policies == nil || r.Operation == evict || r.Policies.GetActivation() == pb.ActivationPolicy_ACTIVATION_POLICY_LEAVE_STOPPED || !pl.hasClient(s.Target.No) ||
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

// keepOneSeeder keeps a step from making a private torrent seed from two machines, which its tracker may forbid. It returns the seeder
// if the new copy stays stopped. Older clients do not list whether a torrent is private, so the preview of a transfer checks again.
func (pl *planner) keepOneSeeder(c *copies.Content, s *Step) *copies.Copy {
	seeder := pl.otherSeeder(c, s)
	if seeder == nil || seeder.Summary.GetPrivacy() == pb.Privacy_PRIVACY_PUBLIC {
		return nil
	}
	g := pl.p.Rule.GiveUp
	evictsAtOnce := g != nil && g.Seeded == 0 && g.Ratio == 0 && !seeder.Summary.GetPartialSelection()
	fromSource := s.Request.Operation == transfer && s.Source.ID == pl.p.Rule.Source && seeder.DaemonNo == s.Source.No
	switch {
	case evictsAtOnce && fromSource: // as in a move, the source stops when the copy starts
		s.Request.Policies.Activation = pb.ActivationPolicy_ACTIVATION_POLICY_START
	case seeder.Summary.GetPrivacy() == pb.Privacy_PRIVACY_PRIVATE:
		s.Request.Policies.Activation = pb.ActivationPolicy_ACTIVATION_POLICY_LEAVE_STOPPED
		return seeder
	}
	return nil
}

// privateNotes tell of the copies that keepOneSeeder leaves stopped.
func privateNotes(decisions []Decision) (notes term.Sentences) {
	var found []*Decision
	for i := range decisions {
		if d := &decisions[i]; d.seeder != nil {
			found = append(found, d)
		}
	}
	if len(found) == 0 {
		return nil
	}
	d := found[0]
	return append(notes, term.Say("the copies of %s stay stopped, because a tracker may forbid two seeders; %s seeds at %s, for example",
		human.Plural(len(found), "private torrent", "private torrents"), d.Name, d.seeder.Daemon))
}
