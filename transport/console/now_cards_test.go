package console

import (
	"testing"

	"signalbox/transport/api/shape"
)

func TestNowTellsThePaceOfRunningJobs(t *testing.T) {
	t.Parallel()
	waiting, begun := shape.Job{State: "waiting"}, shape.Job{State: "running"}
	copying := shape.Job{State: "running", Progress: shape.JobProgress{OverallFraction: 0.6, BytesTotal: new(uint64(3000)),
		BytesDone: new(uint64(590)), BytesPerSecond: 1}}
	for want, jobs := range map[string][]shape.Job{
		"none is running":    {waiting},
		"1 running, 0% done": {begun},
		"2 running, 30% done, about 40 min left in this step": {waiting, begun, copying},
	} {
		if got := jobsPace(jobs); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
