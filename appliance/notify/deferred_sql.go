package notify

import (
	"encoding/json"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// insertDeferral keeps the first occurrence of a problem, because later ones may be routine.
func insertDeferral(tx *store.Tx, k deferralKey, o *Occurrence) error {
	text, err := json.Marshal(o)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "encode an occurrence")
	}
	_, err = tx.Exec(`INSERT INTO notification_deferrals (channel_no, project_no, kind, key, occurrence) VALUES (?, ?, ?, ?, ?)
		ON CONFLICT DO NOTHING`, k.channelNo, k.projectNo, k.kind, k.group, string(text))
	return err
}

func deleteDeferral(tx *store.Tx, k deferralKey) error {
	_, err := tx.Exec(`DELETE FROM notification_deferrals WHERE channel_no = ? AND project_no = ? AND kind = ? AND key = ?`,
		k.channelNo, k.projectNo, k.kind, k.group)
	return err
}

func selectDeferrals(tx store.Reader) ([]deferral, error) {
	return store.All(tx, func(row *store.Row) (d deferral, err error) {
		var text string
		if err := row.Scan(&d.channelNo, &d.projectNo, &d.kind, &d.group, &text); err != nil {
			return d, err
		}
		err = json.Unmarshal([]byte(text), &d.Occurrence)
		return d, err
	}, `SELECT channel_no, project_no, kind, key, occurrence FROM notification_deferrals`)
}

// projectRechecks covers the lasting effects of an agent's or a worker's outage.
func projectRechecks() map[string]Recheck {
	return map[string]Recheck{
		string(WorkerOffline):   recheckWorker,
		string(QueueUnserved):   recheckQueue,
		string(QueueDeep):       recheckQueue,
		string(FireBuffered):    recheckSchedule,
		string(ScheduleOverdue): recheckSchedule,
	}
}

func recheckWorker(tx store.Reader, o *Occurrence) (bool, []Cause, error) {
	id, err := uuid.Parse(o.Links["worker_id"])
	if err != nil {
		return false, nil, err
	}
	causes, err := outageBehindWorker(tx, id)
	if err != nil || len(causes) > 0 {
		return true, causes, err
	}
	down, err := task.DownWorkers(tx, o.ProjectNo)
	return slices.ContainsFunc(down, func(w task.Worker) bool { return w.ID == id }), nil, err
}

func recheckQueue(tx store.Reader, o *Occurrence) (holds bool, causes []Cause, err error) {
	engine := o.Links["engine"]
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM queues WHERE project_no = ? AND engine = ? AND name = ?
		AND iif(?, pending_count > ?, unserved_notified))`, o.ProjectNo, engine, o.Name, o.Trigger == QueueDeep, backlogDepth).Scan(&holds)
	if err != nil {
		return false, nil, err
	}
	causes, err = outageOfQueue(tx, o.ProjectNo, engine, o.Name)
	return holds, causes, err
}

func recheckSchedule(tx store.Reader, o *Occurrence) (bool, []Cause, error) {
	id, err := uuid.Parse(o.Links["schedule_id"])
	if err != nil {
		return false, nil, err
	}
	facts, err := selectScheduleFacts(tx, id)
	if err != nil {
		return false, nil, err
	}
	holds := facts.overdue
	if o.Trigger == FireBuffered {
		holds = facts.waiting > 0
	}
	causes, err := outageBehindSchedule(tx, o.Trigger, o.ProjectNo, facts)
	return holds, causes, err
}
