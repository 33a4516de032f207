package rebuild

import (
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/ops/backup"
)

func TestOnlyARequestedTimeIsReportedAsOutOfReach(t *testing.T) {
	now := time.Now()
	s := Source{Kind: Litestream, At: now, generation: 2, asOf: func(time.Time) (Source, error) { return Source{}, nil }}
	restores := []backup.Restore{{To: now.Add(-time.Hour), Until: now, Generation: 2}}
	for asOf, want := range map[time.Time]bool{{}: false, now.Add(-time.Minute): true} {
		said := false
		r := run{Options: Options{Selection: Selection{AsOf: asOf}, Say: func(string, ...any) { said = true }}}
		testkit.Must(r.statesOf(s, restores))
		if said != want {
			t.Errorf("as of %v: reported = %v", asOf, said)
		}
	}
}
