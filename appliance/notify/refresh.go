package notify

import (
	"strconv"

	"github.com/google/uuid"

	"signalbox/appliance/agent/task"
	"signalbox/store"
)

const proposalPending Trigger = "proposal_pending"

// refresh updates a group's message with what happened while it waited, and reports whether it is still needed.
func (g *Group) refresh(tx store.Reader, newest *sample) (needed bool, err error) {
	switch {
	case newest.Trigger == TaskFailed && (g.IsTold || g.Key == ""):
		return true, newest.addRetries(tx)
	case newest.Trigger == proposalPending && g.Key != "":
		count, position, err := countPendingProposals(tx, newest.Links["room_id"])
		if err != nil || count == 0 {
			return false, err
		}
		g.Collected = count
		newest.Links["position"] = strconv.FormatInt(position, 10)
	}
	return true, nil
}

func (s *sample) addRetries(tx store.Reader) error {
	retry, err := task.LatestRetry(tx, s.Audience.ProjectNo, s.Links["engine"], s.Links["task_id"])
	if store.NoRowIsZero(err) != nil {
		return err
	}
	if retry != nil && retry.NewTaskState == task.Success {
		s.Links["retry"] = "succeeded"
		s.Title += retryNote(s.Links)
	}
	group, err := uuid.Parse(s.Links["failure_id"])
	if err != nil {
		return nil // the failure has no group
	}
	left, err := task.CountUnretried(tx, group)
	s.unretried = left.String()
	s.isRepaired = s.unretried == "" && retryNote(s.Links) != ""
	return err
}

func retryNote(links map[string]string) string {
	if links["retry"] == "succeeded" {
		return "; its retry has since succeeded"
	}
	return ""
}
