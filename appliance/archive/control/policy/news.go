package policy

import (
	"slices"

	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
)

// news reports whether some content is unmet for another reason than a lost or corrupt copy, or a held refresh. Those have alerts
// of their own, which reach the same rules. If failed items explain all the rest, it returns them.
func (pl *planner) news(plan Plan) (isNews bool, failures []batch.Failure) {
	for i := range plan.Decisions {
		d := &plan.Decisions[i]
		if d.Verdict != Unmet {
			continue
		}
		a := pl.lastTrouble(d.Key)
		switch {
		case a != nil:
			failures = append(failures, batch.Failure{Operation: a.operation, SourceNo: a.sourceNo, TargetNo: a.targetNo,
				HasJob: a.state == batch.Failed && a.jobNo != 0, At: a.endedAt})
		case d.corrupt, len(d.Held) > 0:
		case slices.ContainsFunc(pl.absent[d.Key], func(x copies.Absence) bool { return x.Alerted || x.Checking }):
		default:
			return true, nil
		}
	}
	return len(failures) > 0, failures
}
