package offsite

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"signalbox/appliance/ops/backup"
)

// Catalog is what a recovery can choose from. The zero value stands for no bucket.
type Catalog struct {
	Backups   []Backup // in the order of List
	Histories []History
	claims    []Owner // oldest first
}

// Catalog reads the bucket. Version 0.3.0 stored no histories, so those of its servers are derived from their claims.
func (s *Store) Catalog(ctx context.Context, now time.Time) (c Catalog, err error) {
	if c.Backups, err = s.List(ctx, now); err != nil { // first, since a history names a backup before that exists
		return c, err
	}
	found, err := s.readOwners(ctx)
	if err != nil {
		return c, err
	}
	for _, name := range found.names.claims() {
		var claim Owner
		if err := s.getJSON(ctx, name, &claim); err == nil {
			c.claims = append(c.claims, claim)
		} else if !errors.Is(err, ErrDamaged) {
			return c, err
		}
	}
	deleted, err := s.deletedBackups(ctx, found.histories)
	if err != nil {
		return c, err
	}
	c.Backups = union(c.Backups, deleted...)
	sortBackups(c.Backups, now)
	c.Histories = found.histories
	for _, derived := range s.derive(c) {
		if !isRecorded(derived, found.histories) {
			c.Histories = append(c.Histories, derived)
		}
	}
	return c, nil
}

// sentUnder reports whether version 0.3.0, whose IDs derive from the claim, sent the backup under this one.
func (s *Store) sentUnder(b Backup, claim Owner) bool {
	return b.ID == s.idOf(backup.File{At: b.At}, claim.ID)
}

// derive returns a history for each server that has made a claim. Each is taken to be recovered from the owner before it.
func (s *Store) derive(c Catalog) (all []History) {
	var former History
	for _, claim := range c.claims {
		i := slices.IndexFunc(all, func(h History) bool { return h.ID == claim.ID })
		if i < 0 {
			h := History{ID: claim.ID, Server: Server{Host: claim.Host}, Ancestors: former.lineage(claim.At)}
			for _, b := range c.Backups {
				if s.sentUnder(b, claim) {
					h.Uploads = append(h.Uploads, b.ID)
				} else if former.HasBackup(b.ID) && !b.At.After(claim.At) {
					h.Inherited = append(h.Inherited, b.ID)
				}
			}
			i, all = len(all), append(all, h)
		}
		all[i].Claim = claim
		former = all[i]
	}
	return all
}

// isRecorded reports whether stored histories say all that a derived one does.
func isRecorded(derived History, stored []History) (found bool) {
	var named []string
	for _, h := range stored {
		if h.Claim.ID == derived.Claim.ID {
			found, named = true, slices.Concat(named, h.Uploads, h.Disowned)
		}
	}
	return found && len(union(named, derived.Uploads...)) == len(named)
}

// lineage is the ancestors of a server that is recovered from h at that time.
func (h History) lineage(at time.Time) map[string]time.Time {
	if h.Claim.ID == "" {
		return nil
	}
	all := map[string]time.Time{h.Claim.ID: at.UTC()}
	maps.Copy(all, h.Ancestors)
	return all
}

// Successor begins the history of a server that is recovered from h, whose data were read up to that time.
func (h History) Successor(read time.Time) History {
	next := History{Inherited: union(h.Inherited, h.Uploads...), Ancestors: h.lineage(read), Replicas: h.Replicas, Restores: h.Restores}
	next.leaveReplicas(read)
	return next
}

// LastGeneration is the highest one of the Litestream replica that any history has known.
func (c Catalog) LastGeneration() (last int) {
	for _, h := range c.Histories {
		for _, r := range h.Replicas {
			last = max(last, r.Generation)
		}
		for _, r := range h.Restores {
			last = max(last, r.Generation)
		}
	}
	return last
}

func (c Catalog) owner() Owner {
	if len(c.claims) == 0 {
		return Owner{}
	}
	return c.claims[len(c.claims)-1]
}

// Owns reports whether h is the present owner's history. A clone's is that too, until one of the two takes over.
func (c Catalog) Owns(h History) bool {
	owner := c.owner()
	current := func(h History) bool { return h.Claim.object() == owner.object() }
	// A server may have been lost between its take-over and the next revision of its history.
	return current(h) || h.Claim.ID == owner.ID && !slices.ContainsFunc(c.Histories, current)
}

// Undecided reports whether a former owner, whose newest data are from last, went on after the recovery that replaced it. That
// recovery may have been a test. A take-over, in contrast, is a decision against all other servers. inherited says that
// the owner has those data.
func (c Catalog) Undecided(h History, last time.Time, inherited bool) bool {
	owner := c.owner()
	ownedBefore := slices.ContainsFunc(c.claims, func(o Owner) bool { return o.ID == owner.ID && o.Generation < owner.Generation })
	if owner.TakenOver || ownedBefore { // version 0.3.0 did not mark take-overs
		return false
	}
	return h.Outlived == owner.Generation || !inherited && last.After(owner.At)
}

// OwnerAt is the ID of the claim that counted at a time, which stores may round down to the second.
func (c Catalog) OwnerAt(at time.Time) (id string) {
	for _, claim := range c.claims {
		if id == "" || !at.Before(claim.At.Truncate(time.Second)) {
			id = claim.ID
		}
	}
	return id
}
