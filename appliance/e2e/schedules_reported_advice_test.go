package e2e

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestARefusedTriggerOfAReportedSchedulePointsToTasksRun(t *testing.T) {
	t.Parallel()
	r := newBeatsRig(t, everyMinute("payouts"))
	id := listedSchedules(t, r.Server, "payouts")["payouts"].ID
	status, body := r.Admin("POST", periodicAt+"/"+id+"/trigger", map[string]any{})
	if status != http.StatusConflict || !strings.Contains(string(body), "signalbox tasks run app.payouts") {
		t.Errorf("%d %s", status, body)
	}
}

func TestAReportedScheduleThatIsLateSaysSoBeforeItIsOverdue(t *testing.T) {
	t.Parallel()
	r := newBeatsRig(t, everyMinute("payouts"))
	r.minute(1, "payouts")
	isLate := func() bool {
		_, explained := r.typed("signalbox schedules explain payouts", "")
		return strings.Contains(explained, "It is late. A run was expected by")
	}
	if isLate() {
		t.Error("it is late right after a run")
	}
	r.pass(2 * time.Minute)
	if !isLate() {
		t.Error("the missing run is not mentioned")
	}
	_, list := r.typed("signalbox schedules list", "")
	if !strings.Contains(list, " unknown ") {
		t.Errorf("the missed slots are not unknown: %s", list)
	}
}
