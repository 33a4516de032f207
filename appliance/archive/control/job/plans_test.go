package job

import (
	"strings"
	"testing"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store/storetest"
)

func TestOpenJobsAreListedWithoutTheEndedOnes(t *testing.T) {
	t.Parallel()
	db := storetest.Open(t)
	for _, c := range []struct {
		filter Filter
		also   []int64
		open   bool
	}{
		{Filter{States: openStates, DaemonNo: 1}, nil, true},
		{Filter{States: []pb.JobState{stateWaiting}}, []int64{7}, true},
		{Filter{States: []pb.JobState{stateWaiting, stateFailed}}, nil, false},
		{Filter{}, nil, false},
	} {
		query, _ := jobsQuery(c.filter, c.also, 1, 1)
		if plan := strings.Join(storetest.Plan(t, db, query), "; "); strings.Contains(plan, "archive_jobs_open") != c.open {
			t.Errorf("%+v: %s", c.filter, plan)
		}
	}
}

func TestWaitingAndStoppedJobsAreFoundByIndex(t *testing.T) {
	t.Parallel()
	db := storetest.Open(t)
	storetest.Indexed(t, db, sqlJobsWaiting, "archive_jobs_open")
	plan := strings.Join(storetest.Plan(t, db, sqlJobsStopped), "; ")
	for _, index := range []string{"archive_jobs_open", "archive_jobs_failed"} {
		if !strings.Contains(plan, index) {
			t.Errorf("plan %s\nlacks %s", plan, index)
		}
	}
}
