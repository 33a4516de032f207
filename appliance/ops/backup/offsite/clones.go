package offsite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"signalbox/transport/s3"
)

// keptIDs is how many former IDs a history names although they are not in the bucket: a write that timed out may still arrive.
const keptIDs = 8

var errCloned = errors.New("another server uses this one's claim")

// errOwnerWithoutRoom is a check that has confirmed the owner, and only failed to store its history.
var errOwnerWithoutRoom = fmt.Errorf("%w", s3.ErrQuota)

// begin notes a start of the server.
func (s *state) begin(dataDir string, now time.Time) {
	h := &s.History
	server := serverOf(dataDir)
	server.Started, server.Copied = now.UTC(), h.Server.Copied
	if h.ID != "" {
		copied := h.Server.Home != server.Home
		if copied {
			server.Copied = server.Started
			h.leaveReplicas(now)
		}
		if copied && s.Running {
			h.ID = "" // the original was not stopped, as it is for a move, so its history stays in the bucket
		}
		h.revise()
	}
	h.Server, h.Writing, s.Running = server, 0, true
}

// Close notes a clean stop, after which the data directory can be moved without an alert.
func (o *Ownership) Close() { o.update(func(s *state) { s.Running = false }) }

// Cloned reports whether another server uses this one's claim.
func (o *Ownership) Cloned() bool { return o.state.get().cloneTrouble() != "" }

func (s state) cloneTrouble() string {
	evidence := s.Clone.String()
	if evidence == "" && len(s.Strays) > 0 {
		evidence = "it sent the backup " + s.Strays[0]
	}
	if evidence == "" || s.ReplacedBy.ID != "" {
		return ""
	}
	return fmt.Sprintf("Another server uploads under this one's claim (%s). One is a clone or a reverted snapshot of the other. If both "+
		"are running, one stops its schedules. Off-site backups are not pruned until you run `signalbox backups take-over` on the one to keep.", evidence)
}

// ensureHistory gives a server that is new, or comes from version 0.3.0, the history that its claim implies.
func (o *Ownership) ensureHistory(ctx context.Context) error {
	if o.state.get().History.ID != "" {
		return nil
	}
	c, err := o.store.Catalog(ctx, o.clock.Now())
	if err != nil {
		return err
	}
	o.update(func(s *state) {
		h := &s.History
		for _, derived := range o.store.derive(c) {
			if derived.ID == s.Claim.ID {
				h.Uploads, h.Inherited, h.Ancestors = derived.Uploads, derived.Inherited, derived.Ancestors
			}
		}
		h.revise()
		for _, former := range c.Histories { // from before a downgrade
			s.resume(former)
		}
	})
	return nil
}

// resume takes up a history that the server has forgotten, if it was written from this data directory. Should that have been an
// exact clone, it writes another, and the two meet again.
func (s *state) resume(former History) {
	h := &s.History
	if former.Claim.ID != s.Claim.ID || former.Server.Home != h.Server.Home || !former.Server.Started.Before(h.Server.Started) {
		return
	}
	h.revise()
	s.Expected = nil // it has also forgotten what it pruned
	h.Replaces = union(h.Replaces, former.ID)
	h.Uploads = union(h.Uploads, former.Uploads...)
	h.Inherited = union(h.Inherited, former.Inherited...)
	h.Replicas = union(h.Replicas, former.Replicas...)
}

// others leaves out the server's own history, under whatever ID.
func (s state) others(all []History) []History {
	return slices.DeleteFunc(slices.Clone(all), func(h History) bool {
		return h.ID == s.History.ID || slices.Contains(s.History.Replaces, h.ID)
	})
}

// compareHistories looks for a clone, and brings the server's own history in the bucket up to date.
func (o *Ownership) compareHistories(ctx context.Context, found owners) error {
	if err := o.ensureHistory(ctx); err != nil {
		return err
	}
	known := o.Cloned()
	o.update(func(s *state) {
		for _, other := range s.others(found.histories) {
			if other.Unsaved {
				s.resume(other)
			}
		}
		s.compare(s.others(found.histories))
	})
	if o.Replaced() {
		o.endTerm()
	}
	if !known && o.Cloned() {
		o.log.Error().Msg(o.state.get().cloneTrouble())
	}
	err := o.publish(ctx, found.names)
	if errors.Is(err, s3.ErrQuota) {
		return errOwnerWithoutRoom
	}
	return err
}

func (s *state) compare(others []History) {
	h := &s.History
	s.Others, s.Clone = others, Server{}
	if isReplaced(*h, others) || h.Claim.object() != s.Claim.object() {
		h.revise()
		h.Claim = s.Claim
	}
	for _, other := range others {
		if other.Claim.object() == s.Claim.object() {
			s.Clone = other.Server
			h.settleWith(other)
		}
		if h.Writing != 0 && other.Writing == h.Writing && !slices.Contains(h.Mixed, h.Writing) {
			h.revise()
			h.Mixed = union(h.Mixed, h.Writing)
		}
	}
}

// settleWith leaves the work to the clone that was running first. The other stops only when that one has answered it in the bucket:
// a reverted snapshot finds an earlier history there too, but no server behind it.
func (h *History) settleWith(other History) {
	isOwn := func(id string) bool { return id == h.ID || slices.Contains(h.Replaces, id) }
	switch {
	case h.Yielded || other.Yielded || slices.Contains(h.Outranks, other.ID):
	case slices.ContainsFunc(other.Outranks, isOwn):
		h.revise()
		h.Yielded = true
	case cmp.Or(h.Server.Started.Compare(other.Server.Started), cmp.Compare(h.ID, other.ID)) < 0:
		h.revise()
		h.Outranks = union(h.Outranks, other.ID)
	}
}

// publish stores the history unless it is listed, and then removes its former revisions.
func (o *Ownership) publish(ctx context.Context, listed listing) error {
	if listed.has(dirHistories + o.state.get().History.ID) {
		return nil
	}
	// The file comes first, or the server would take its own history for a clone's after a crash.
	unsaved := o.state.update(func(s *state) {
		ids := s.History.Replaces
		old := max(len(ids)-keptIDs, 0)
		present := slices.DeleteFunc(slices.Clone(ids[:old]), func(id string) bool { return !listed.has(dirHistories + id) })
		s.History.Replaces = append(present, ids[old:]...)
	})
	h := o.state.get().History
	h.Unsaved = unsaved != nil
	if err := o.store.putJSON(ctx, dirHistories+h.ID, h); err != nil {
		return err
	}
	for _, id := range h.Replaces {
		name := dirHistories + id
		if listed.has(name) && o.store.bucket.Remove(ctx, o.store.folder+name) != nil {
			break // readers ignore it, and the next revision tries again
		}
	}
	return nil
}

// amend changes the history. The next check stores it.
func (o *Ownership) amend(change func(*History)) {
	o.deciding.Lock()
	defer o.deciding.Unlock()
	o.update(func(s *state) {
		s.History.revise()
		change(&s.History)
	})
}

// UseReplica records the generation of the Litestream replica that the server writes to, or returns false if another server has
// it. An outage of the bucket does not hold up the replica, which may be elsewhere.
func (o *Ownership) UseReplica(ctx context.Context, generation int) bool {
	if o.store == nil {
		return true
	}
	taken := func() bool {
		s := o.state.get()
		return slices.Contains(s.History.Mixed, generation) ||
			slices.ContainsFunc(s.Others, func(h History) bool { return h.Writing == generation || slices.Contains(h.Mixed, generation) })
	}
	if o.state.get().History.Writing == generation {
		return !taken()
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	_ = o.check(ctx) // it keeps and logs its failure
	if taken() || o.state.get().History.ID == "" {
		return !taken()
	}
	o.amend(func(h *History) {
		h.leaveReplicas(o.clock.Now())
		h.Replicas = slices.DeleteFunc(h.Replicas, func(r Replica) bool { return r.Generation == generation })
		h.Replicas = append(h.Replicas, Replica{Generation: generation})
		h.Writing = generation
	})
	if o.check(ctx) == nil {
		_ = o.check(ctx) // shows a clone that chose the same generation at the same moment
	}
	return !taken()
}
