package rule

import (
	"context"
	"fmt"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/pattern"
	"signalbox/appliance/kit/sliced"
	"signalbox/store"
)

// The past that a dry run of agent_away replays. The database notes an absence by itself when the agent comes back.

// noteDowntime stores its beginning or end, unless no agent is away. Only dry runs depend on it, so a failure stops nothing.
func (s *Service) noteDowntime(ctx context.Context, note func(*store.Tx) error) {
	const op = "note the server's downtime"
	if _, err := sliced.IfDue(ctx, s.o.Store, op, downtimeMatters, func(tx *store.Tx) (int, error) { return 0, note(tx) }); err != nil {
		s.o.Trouble(op, err)
	}
}

// PruneAbsences removes one slice of those that ended before the week of a dry run.
func PruneAbsences(ctx context.Context, st store.Lane, now time.Time) (n int, more bool, err error) {
	return prune(ctx, st, "prune absences", now.Add(-week), anyAbsenceBefore, deleteAbsencesBefore)
}

func replayAgents(tx store.Reader, r *Rule, out *DryRun) (causes []Example, err error) {
	absences, err := absencesSince(tx, r.project.No, out.Since, r.period(), maxReplayed)
	if err != nil {
		return nil, err
	}
	if len(absences) == maxReplayed {
		out.Notes = append(out.Notes, fmt.Sprintf("Only %d offline periods were replayed, so the true number may be higher.", maxReplayed))
	}
	down, err := downtimes(tx)
	hours := r.hours()
	due := func(from time.Time) time.Time { return hours.NextOpen(clock.Later(from.Add(r.period()), out.Since)) }
	for _, a := range absences {
		if !pattern.Matches(r.Agent, a.name) {
			continue
		}
		at := due(a.since)
		for _, d := range down {
			if d.until.After(a.since) && d.since.Before(at) {
				at = due(d.until)
			}
		}
		if !at.After(a.until) {
			causes = append(causes, Example{At: at, Reason: r.whyAway(a.name, a.since)})
		}
	}
	return causes, err
}
