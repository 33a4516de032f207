package rebuild

import (
	"context"
	"fmt"
	"slices"
	"time"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/ops/backup/offsite"
)

// choose returns the history to recover, which is empty if there are no copies.
func (r *run) choose(ctx context.Context, replicas, backups []Source) (History, error) {
	all := histories(r.catalog, replicas, r.withoutNeighbours(ctx, backups))
	r.histories = all
	if r.Backup != "" {
		return r.historyOfBackup(all, backups)
	}
	named := func(id string) int { return slices.IndexFunc(all, func(h History) bool { return h.ID == id }) }
	id, open := r.History, candidates(all)
	switch {
	case len(all) == 0:
		return History{}, nil
	case id == "" && len(open) == 1 && !open[0].doubtful:
		id = open[0].ID
	case named(id) < 0:
		var err error
		if id, err = r.Choose(distinct(slices.Concat(open, branches(all)))); err != nil {
			return History{}, err
		}
	}
	i := named(id)
	if i < 0 {
		return History{}, fault.New(fault.NotFound, "there is no history with the ID %q; nothing was changed", id)
	}
	r.reportOthers(all[i], branches(all))
	return all[i], nil
}

// withoutNeighbours leaves out the scheduled backups of other installations in a shared directory, which are no fork.
func (r *run) withoutNeighbours(ctx context.Context, backups []Source) []Source {
	ours := map[string]bool{"": true}
	for _, b := range backups {
		ours[b.mark] = ours[b.mark] || !isUnusable(r.checkSecret(ctx, b.Name))
	}
	return slices.DeleteFunc(slices.Clone(backups), func(b Source) bool {
		if !ours[b.mark] {
			r.skip(b.Name, fmt.Sprint(r.checkSecret(ctx, b.Name)))
		}
		return !ours[b.mark]
	})
}

func (r *run) reportOthers(chosen History, others []History) {
	for _, h := range others {
		s := h.Newest()
		if chosen.has(s) {
			continue
		}
		why := fmt.Sprintf("it is of another history, with data up to %s; --history %s takes that", s.At.UTC().Format(time.RFC3339), h.ID)
		if s.At.After(chosen.Newest().At) {
			r.skip(s.Name, why)
		} else {
			r.Say("not using %s: %s", s.Name, why)
		}
	}
}

// candidates are the histories that may be production's.
func candidates(all []History) []History {
	open := slices.DeleteFunc(slices.Clone(all), func(h History) bool { return !h.open })
	if len(open) == 0 {
		return branches(all)
	}
	// A recovery that has written nothing does not compete with the server that it replaced.
	return distinct(slices.DeleteFunc(slices.Clone(open), func(h History) bool {
		earlier := slices.DeleteFunc(slices.Clone(open), func(o History) bool { return o.record.Claim.Generation >= h.record.Claim.Generation })
		return !h.wrote && h.continuedIn(earlier)
	}))
}

// branches leaves out the histories that another one continues.
func branches(all []History) []History {
	return distinct(slices.DeleteFunc(slices.Clone(all), func(h History) bool { return h.continuedIn(all) }))
}

func (h History) continuedIn(others []History) bool {
	newest := h.Newest()
	return slices.ContainsFunc(others, func(other History) bool { return other.has(newest) && !h.has(other.Newest()) })
}

// distinct keeps the first of the histories that end in the same copy.
func distinct(all []History) (kept []History) {
	for _, h := range all {
		if !slices.ContainsFunc(kept, func(k History) bool { return k.Newest().is(h.Newest()) }) {
			kept = append(kept, h)
		}
	}
	return kept
}

// claimHistory records the choice with the claim, so that the next recovery need not ask again.
func (r *run) claimHistory(ctx context.Context) error {
	if len(r.catalog.Histories) == 0 {
		_, err := r.bucket.Claim(ctx, r.DataDir, r.Now)
		if err != nil || r.choice == nil {
			return err
		}
		return offsite.NoteRestore(r.DataDir, *r.choice)
	}
	read := slices.MaxFunc([]time.Time{r.Now, r.Source.At}, time.Time.Compare) // this machine's clock may be behind
	next := r.chosen.completed().Successor(read)
	if r.choice != nil {
		next.Restores = append(slices.Clip(next.Restores), *r.choice)
	}
	_, err := r.bucket.ClaimWith(ctx, r.DataDir, r.Now, next)
	return err
}
