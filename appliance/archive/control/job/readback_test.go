package job_test

import (
	"strings"
	"testing"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

func TestPendingPurgeVerifiesAgainAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	for _, warning := range []string{"", "a file server may answer from its own cache"} {
		r := newRig(t)
		id := r.released(25 * time.Hour)
		r.pass(25 * time.Hour)
		r.cachedReads = true
		r.proves(id) // as a VERIFY does that was sent before the upgrade
		if got := r.show(id).Steps[0].Warning(); !strings.Contains(got, "0.4.0 or older") {
			t.Errorf("warning of the old evidence: %q", got)
		}
		r.nas.nothing()
		c := r.vault.one(archive.ExecuteStep)
		r.vault.accept(c)
		r.vault.does(id, startedEvent)
		r.vault.does(id, completedEvent, func(e *pb.JobEvent) {
			e.Evidence.GetVerify().FromDisk, e.Evidence.GetVerify().CacheWarning = warning == "", warning
		})
		r.run()
		r.nas.step(id, purge)
		if got := r.in(id, completed).Steps[0].Warning(); !strings.HasSuffix(got, warning) || warning == "" && got != "" {
			t.Errorf("warning %q, want %q", got, warning)
		}
	}
}
