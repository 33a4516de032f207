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

func TestABackupFromTheFutureIsNamedWhenItIsPassedOver(t *testing.T) {
	now := time.Now()
	var said []any
	r := run{Options: Options{Now: now, Say: func(_ string, args ...any) { said = append(said, args[0]) }}}
	r.Source = Source{Kind: Offsite, At: now.Add(-time.Hour)}
	r.nameLaterBackups([]Source{{Kind: Offsite, Name: "older", At: now.Add(-2 * time.Hour)}, {Kind: Offsite, Name: "ahead", At: now.Add(72 * time.Hour)}})
	if len(said) != 1 || said[0] != "ahead" {
		t.Errorf("named %q", said)
	}
}
