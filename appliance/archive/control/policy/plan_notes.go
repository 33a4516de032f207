package policy

import (
	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/term"
)

func (pl *planner) notes(covered int) term.Sentences {
	r, notes := &pl.p.Rule, term.Sentences{}
	for _, m := range pl.daemonsOf(r) {
		if at := pl.listed[m.No]; at.IsZero() {
			notes = append(notes, term.Say("daemon %s has not reported its inventory yet", m.Name))
		} else if m.Away.Disk {
			notes = append(notes, term.Say("the disk of daemon %s is away; its inventory is as of %s", m.Name, archive.TimePart(at, pl.now)))
		} else if !m.Online {
			notes = append(notes, term.Say("daemon %s is offline; its inventory is as of %s", m.Name, archive.TimePart(at, pl.now)))
		}
	}
	if covered == 0 {
		notes = append(notes, term.Say("daemon %s lists nothing that matches", pl.nameOf(r.Source)))
	}
	if covered == 0 && r.GiveUp != nil { // as after the loss of the server's database
		notes = append(notes, term.Say("it does not check folders that were evicted before it existed; keep those with a policy from the daemon that has them"))
	}
	if source := pl.machine(r.Source); source.No != 0 {
		var listed []*pb.ResourceSummary
		for _, c := range pl.contents {
			if x := c.At(source.No); x != nil && !pl.dropped(pl.p, c) {
				listed = append(listed, x.Summary)
			}
		}
		notes.Add(r.chosen().Gaps(source.Name, pl.unhashed[source.No], listed)...)
	}
	if n := len(r.On) + len(pl.others); r.GiveUp != nil && n < r.Copies {
		notes = append(notes, term.Say("no source can be evicted: %s must stay, and the other daemons can hold %d", copiesText(r.Copies), n))
	}
	return notes
}
