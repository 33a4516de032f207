package copies

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
	"signalbox/store"
)

// Mend is a rotten copy and another one to take its files from.
type Mend struct{ Rotten, Good *Copy }

// Mends lists the ways to mend the rotten copy of some content at a daemon, the most recently read source first; uuid.Nil
// stands for the only rotten copy. Whether the source's files are good is for the job to prove. Conflict: there is nothing
// to mend, or nothing to mend it from.
func (s *Service) Mends(ctx context.Context, key string, daemon, from uuid.UUID) ([]Mend, error) {
	waiting, cancel := context.WithTimeout(ctx, restorePatience)
	defer cancel()
	for {
		list, restoring, err := s.knownMends(ctx, key, daemon, from)
		switch {
		case len(restoring) == 0, waiting.Err() != nil && len(list) > 0:
			return list, err
		case waiting.Err() != nil:
			return nil, fault.New(fault.Conflict, "no copy to repair from is listed yet: daemon %s is still reading restored content; "+
				"try again when `signalbox copies` shows it", restoring[0].Name)
		}
		for _, m := range restoring {
			if s.ask(waiting, archive.DaemonRef{No: m.No, ID: m.ID}) != nil {
				loop.Sleep(waiting, s.o.Clock, askAgain.Initial)
			}
		}
	}
}

// restorePatience is how long a repair waits for a restored copy to be listed.
const restorePatience = 10 * time.Second

// knownMends goes by the inventories as they are. Without a sound source, it also returns the daemons that may be about to list one.
func (s *Service) knownMends(ctx context.Context, key string, daemon, from uuid.UUID) (list []Mend, restoring []*Machine, err error) {
	err = s.store.View(ctx, func(tx store.Reader) error {
		c, err := s.find(tx, key, 0)
		if err != nil {
			return err
		}
		rotten, err := c.toMend(daemon)
		if err != nil {
			return err
		}
		others := c.Copies
		if plain(c.Identity) { // other files of the two may have been edited since
			all, err := Load(tx, s.o.Clock.Now(), 0)
			if err != nil {
				return err
			}
			for _, o := range all {
				if o.Name == c.Name && o.Key != c.Key && plain(o.Identity) {
					others = slices.Concat(others, o.Copies)
				}
			}
		}
		var refusal error
		if list, refusal = sources(rotten, others, from); refusal != nil || !list[0].Good.Sound() {
			restoring, err = selectRestoring(tx)
		}
		return cmp.Or(err, refusal)
	})
	return list, restoring, err
}

// corruptAt returns the corrupt copy at a daemon, or for uuid.Nil the only one; nil if there is none.
func (c *Content) corruptAt(daemon uuid.UUID) (rotten *Copy, err error) {
	for _, x := range c.Copies {
		switch {
		case x.Damaged == 0 || daemon != uuid.Nil && x.DaemonID != daemon:
		case rotten == nil:
			rotten = x
		case rotten.DaemonNo != x.DaemonNo:
			return nil, fault.Field("daemon", "is required: the copies at %s and %s are both corrupt", rotten.Daemon, x.Daemon)
		}
	}
	return rotten, nil
}

func (c *Content) toMend(daemon uuid.UUID) (*Copy, error) {
	rotten, err := c.corruptAt(daemon)
	if err != nil {
		return nil, err
	}
	edited := slices.IndexFunc(c.Copies, func(x *Copy) bool {
		return x.Report.GetEditedCount() > 0 && (daemon == uuid.Nil || x.DaemonID == daemon)
	})
	switch {
	case rotten == nil && !plain(c.Identity) && edited >= 0:
		return nil, c.refill(c.Copies[edited])
	case rotten == nil:
		next := "`signalbox copies scrub CONTENT` checks for bit rot"
		if plain(c.Identity) {
			next += ", and `signalbox jobs refresh SOURCE RESOURCE TARGET` undoes edits of the copy at TARGET"
		}
		return nil, fault.New(fault.Conflict, "no corrupt file is known there, so there is nothing to repair; %s", next)
	}
	return rotten, nil
}

// refill tells how a torrent's copy gets back the files that are missing or resized, which a repair does not replace.
func (c *Content) refill(x *Copy) error {
	next := "no other daemon has a complete copy to take them from"
	if i := slices.IndexFunc(c.Copies, func(o *Copy) bool { return o.DaemonNo != x.DaemonNo && o.Sound() }); i >= 0 {
		next = "move those that differ away, then copy the missing files with " +
			TransferCommand(c.Copies[i].Daemon, c.Copies[i].ResourceID, x.Daemon, x.Summary)
	}
	return fault.New(fault.Conflict, "no file is corrupt at %s, but some are missing or differ in size; %s", x.Daemon, next)
}

func sources(rotten *Copy, others []*Copy, from uuid.UUID) (list []Mend, err error) {
	err = fault.New(fault.Conflict, "no other daemon is known to have a copy to repair from; one that was moved may still be in the "+
		"trash: `signalbox jobs list --open --operation evict` shows those, and `signalbox jobs restore JOB` restores one")
	if from != uuid.Nil {
		err = fault.New(fault.Conflict, "must be another daemon that has a copy").At("from")
	}
	for _, x := range others {
		if x.DaemonNo != rotten.DaemonNo && (from == uuid.Nil || x.DaemonID == from) {
			list = append(list, Mend{rotten, x})
		}
	}
	if len(list) == 0 {
		return nil, err
	}
	// A copy that has rot of its own may still have these files right.
	rank := func(x *Copy) (n int) {
		for _, flaw := range []bool{!x.Online, KeyOf(x.identity) != KeyOf(rotten.identity), !x.Sound()} {
			if n *= 2; flaw {
				n++
			}
		}
		return n
	}
	slices.SortStableFunc(list, func(a, b Mend) int {
		if d := rank(a.Good) - rank(b.Good); d != 0 {
			return d
		}
		return b.Good.ReadAt.Compare(a.Good.ReadAt)
	})
	return list, nil
}
