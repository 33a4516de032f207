package attention

import (
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/condition"
	"signalbox/appliance/notify"
)

func TestOnlyANewCaseEndsThePauseOfTheFinderOfItsCause(t *testing.T) {
	t.Parallel()
	for key, wantPause := range map[string]time.Duration{"new": 0, "known": time.Minute} {
		cause := &watchedRow{notBefore: time.Minute}
		effect := &watchedRow{firstSeen: map[string]time.Duration{"known": 0}}
		w := &Watcher{rows: map[*condition.Condition]*watchedRow{condition.JobFailed: cause, condition.PolicyUnmet: effect}}
		c := &Concern{Condition: condition.PolicyUnmet, Key: key}
		c.causes = []notify.CaseID{caseOf(condition.JobFailed, uuid.New())}
		w.track(c, map[string]time.Duration{}, time.Second)
		if cause.notBefore != wantPause {
			t.Errorf("after a %s case, the finder waits until %s", key, cause.notBefore)
		}
	}
}
