package fire

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/store/storetest"
)

// TestPlansOfFires holds the lists of fires, under every filter, and what goes through their history to their indexes: none
// reads more rows than it gives or removes, but for those that belong to another project, and none sorts.
func TestPlansOfFires(t *testing.T) {
	db := storetest.Open(t)
	type statement struct{ name, query, index string }
	statements := []statement{
		{"fires of a schedule", sqlFiresOfSchedule, "fires_of_schedule (schedule_no=?)"},
		{"last run that has ended", sqlLastEndedRun, "fires_of_schedule (schedule_no=? AND fired_at>?)"},
		{"replay", sqlPendingToReplay, "pending_fires_replay (project_no=? AND engine=? AND scheduled_for>?)"},
	}
	for _, bySchedule := range []bool{false, true} {
		for _, byStatus := range []bool{false, true} {
			for _, since := range []bool{false, true} {
				for _, next := range []bool{false, true} {
					f, page := Filter{}, agent.Page{Limit: 5}
					index, of, bounds := "fires_by_time", "project_no=?", ""
					if bySchedule {
						f.ScheduleID, index, of = uuid.New(), "fires_of_schedule", "schedule_no=?"
					}
					if byStatus {
						f.Status, of = Failed, of+" AND status=?"
						if index += "_by_status"; !bySchedule {
							index = "fires_by_status"
						}
					}
					if since {
						f.Since, bounds = time.Now(), " AND fired_at>?"
					}
					if next {
						page.After = (&Fire{No: 7, FiredAt: time.Now()}).Place()
						if since {
							bounds += " AND fired_at<?"
						} else {
							bounds = " AND fired_at<?"
						}
					}
					statements = append(statements, statement{fmt.Sprintf("schedule %v, status %v, since %v, next page %v", bySchedule, byStatus,
						since, next), queryText(firesQuery(1, f, page)), index + " (" + of + bounds + ")"})
				}
			}
		}
	}
	for _, s := range statements {
		got := storetest.Plan(t, db, s.query)
		all := strings.Join(got, "\n")
		if !strings.Contains(all, s.index) || strings.Contains(all, "TEMP B-TREE") {
			t.Errorf("%s: the plan is\n%s\nwant %s, and no sorting", s.name, all, s.index)
		}
		for _, line := range got {
			if strings.HasPrefix(line, "SCAN") {
				t.Errorf("%s: %s", s.name, line)
			}
		}
	}
}

func TestPlanOfBufferedGroups(t *testing.T) {
	plan := strings.Join(storetest.Plan(t, storetest.Open(t), sqlPendingGroups), "; ")
	if !strings.Contains(plan, "b USING COVERING INDEX pending_fires_replay (project_no=? AND engine>?)") || strings.Contains(plan, "TEMP B-TREE") {
		t.Errorf("plan %s", plan)
	}
}

// queryText is the text of a query without its arguments.
func queryText(text string, _ []any) string { return text }
