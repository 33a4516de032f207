package policy

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/loop"
)

// A restore needs the records of a root as it needs the copies. So a backup is not safe without them, and their failure is an alert.

const (
	// recordPatience is how long a record may keep failing before a user is notified.
	recordPatience = 5 * time.Minute
	// recordWait is how long a user's check waits for the records that its listing has made due.
	recordWait = 3 * time.Second
)

var afterFailedRecord = loop.Backoff{Initial: 10 * time.Second, Cap: originsPause}

// recordFailure is the tries of one record that have failed in a row; zero if the last has succeeded.
type recordFailure struct {
	tries     int
	since, at time.Time
	why       string
}

// try makes the record, unless it has failed too recently. It returns when the next turn is due: for another try, or at once to report a
// failure or its end.
func (f *recordFailure) try(now time.Time, record func() error) (next time.Time) {
	retryAt := f.at.Add(afterFailedRecord.Delay(f.tries - 1))
	if f.tries > 0 && now.Before(retryAt) && !now.Before(f.at) { // the clock may have been set back
		return retryAt
	}
	switch err := record(); {
	case err != nil:
		*f = recordFailure{tries: f.tries + 1, since: batch.Earlier(f.since, now), at: now, why: fault.Message(err)}
	case f.tries > 0:
		*f = recordFailure{}
	default:
		return time.Time{}
	}
	return now
}

// confirmedRecords is what Run has recorded by the end of a turn. It never changes.
type confirmedRecords struct {
	byTarget   map[int64]recordedOrigins // without the states of the copies
	superseded chan struct{}
}

func (s *Service) publishRecords() {
	c := &confirmedRecords{byTarget: map[int64]recordedOrigins{}, superseded: make(chan struct{})}
	for no, r := range s.origins {
		c.byTarget[no] = recordedOrigins{roots: maps.Clone(r.roots), links: maps.Clone(r.links), failure: r.failure}
	}
	if last := s.confirmed.Swap(c); last != nil {
		close(last.superseded)
	}
}

// recordGap is a record that a target lacks; zero: it lacks none.
type recordGap struct {
	what    string
	target  *batch.Machine
	failure recordFailure
}

// originsOf are the origins of a policy's copies at a target.
func (w *world) originsOf(p *Policy, target *batch.Machine) []originNews {
	return slices.DeleteFunc(slices.Clone(w.origins()[target.No]), func(n originNews) bool {
		return n.comparison == nil || n.comparison.PolicyNo != p.No
	})
}

// recordGap is the one that has failed most often. It knows only of the targets that are online.
func (w *world) recordGap(p *Policy) (worst recordGap) {
	add := func(gap recordGap) {
		if worst.what == "" || gap.failure.tries > worst.failure.tries {
			worst = gap
		}
	}
	for _, target := range w.daemonsOf(&p.Rule) {
		origins, recorded := w.originsOf(p, target), w.confirmed.byTarget[target.No]
		for pair, news := range w.linkNews(target, origins) {
			if last := recorded.links[pair]; !last.has(news) {
				add(recordGap{"links", target, last.failure})
			}
		}
		for _, n := range w.sourceRoots(origins) {
			if !recorded.hasRoot(n) && (n.isListed || w.machines[n.source.DaemonNo].Online) {
				add(recordGap{"mode, owner and time", target, recorded.failure})
			}
		}
	}
	return worst
}

// recordTrouble says why a policy is unmet for its records; "" if it is not. Only a record ends that, not a restart or a daemon that is away.
func (w *world) recordTrouble(p *Policy) string {
	gap, open := w.recordGap(p), p.troubles[recordFailed]
	if f := gap.failure; f.at.Sub(f.since) >= recordPatience {
		return fmt.Sprintf("daemon %s cannot record the %s of the source directory, so a restore would lack them: %s", gap.target.Name, gap.what, f.why)
	}
	isUnknown := w.unhashed[w.machine(p.Rule.Source).No].Count() > 0 || slices.ContainsFunc(w.daemonsOf(&p.Rule), func(m *batch.Machine) bool { return !m.Online })
	if open.Count > 0 && (gap.what != "" || isUnknown) {
		return open.Why
	}
	return ""
}

// hasCutLinks reports a policy whose source has more links than are recorded.
func (w *world) hasCutLinks(p *Policy) bool {
	return slices.ContainsFunc(w.daemonsOf(&p.Rule), func(target *batch.Machine) bool {
		links := w.confirmed.byTarget[target.No].links
		return slices.ContainsFunc(w.originsOf(p, target), func(n originNews) bool { return links[n.rootPair()].isCut })
	})
}

var cutLinksText = "a restore brings back at most " + human.Count(archive.MaxRootLinks, "link") + " between folders, and the source has more"

// unlistedRoots are the sources of backups that must be listed again before their roots can be recorded.
func (s *Service) unlistedRoots(w *world) (sources []*batch.Machine) {
	for _, p := range w.backups() {
		source, target := w.machine(p.Rule.Source), w.machine(p.Rule.On[0].Daemon)
		hasFailed := w.now.Sub(s.failedLook[source.No]) < afterFailedLook
		if !p.Enabled || !source.Online || hasFailed || w.isBeingFilled(target.No) || slices.Contains(sources, source) {
			continue
		}
		recorded := w.confirmed.byTarget[target.No]
		if slices.ContainsFunc(w.sourceRoots(w.originsOf(p, target)), func(n rootNews) bool { return !n.isListed && !recorded.hasRoot(n) }) {
			sources = append(sources, source)
		}
	}
	return sources
}

// awaitRecords spares a user's check the answer "copying" for what takes Run a moment.
func (s *Service) awaitRecords(ctx context.Context, w *world) {
	ctx, cancel := context.WithTimeout(ctx, recordWait)
	defer cancel()
	isDue := func(p *Policy) bool {
		gap := w.recordGap(p)
		return p.Enabled && gap.what != "" && gap.failure.tries == 0 && !w.isBeingFilled(gap.target.No)
	}
	for slices.ContainsFunc(w.backups(), isDue) {
		s.endRest()
		select {
		case <-w.confirmed.superseded:
			w.confirmed = s.confirmed.Load()
		case <-ctx.Done():
			return
		}
	}
}

func (j *backupJudge) unrecorded() finding {
	if why := j.whole.recordTrouble(j.p); why != "" {
		return atRisk("signalbox daemons show "+j.target.Name, "%s", why)
	}
	switch gap := j.whole.recordGap(j.p); {
	case gap.what == "":
		return finding{}
	case gap.failure.tries > 0:
		return finding{state: BackupCopying, reason: fmt.Sprintf("recording the %s of the directory has failed, and is tried again: %s", gap.what, gap.failure.why)}
	default:
		return finding{state: BackupCopying, reason: "the files are copied; saving the details that a restore needs"}
	}
}
