package schedule

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/argument"
	"signalbox/appliance/agent/engine"
	"signalbox/appliance/kit/truncate"
	"signalbox/store"
)

// moduleSource is the source of the schedules that signalbox_celery reports from beat.
const moduleSource = "signalbox-celery"

// OnBeatReport stores the schedule that signalbox_celery has reported from beat. server is the project's hidden agent. It returns
// the store's errors only.
func (s *Schedules) OnBeatReport(tx *store.Tx, server agent.Peer, report []byte) error {
	var beat struct {
		App  string        `json:"app"`
		Rows []reportedRow `json:"schedules"`
	}
	if err := json.Unmarshal(report, &beat); err != nil || beat.Rows == nil {
		s.leftOut(tx, celeryBeat, errors.New("schedules: a report of signalbox_celery has no readable list, so nothing was changed"))
		return nil
	}
	if len(beat.Rows) > MaxReported {
		s.leftOut(tx, celeryBeat, fmt.Errorf("only the first %d of its %d schedules are listed", MaxReported, len(beat.Rows)))
		beat.Rows = beat.Rows[:MaxReported]
	}
	// An agent can also control what it reports, so its schedules stay its own.
	ofAgents, err := namesReportedByOthers(tx, server, celeryBeat)
	if err != nil {
		return err
	}
	rows := slices.DeleteFunc(beat.Rows, func(r reportedRow) bool { return slices.Contains(ofAgents, r.Name) })
	for i := range rows {
		r := &rows[i]
		masked := s.opts.Arguments.Mask(argument.Values{"args": r.Args, "kwargs": r.Kwargs})
		r.Engine, r.Source, r.Key, r.Args, r.Kwargs = engine.Celery, moduleSource, "", masked["args"], masked["kwargs"]
	}
	// The app names the reporter, because beat's host and process id change with each deploy.
	server.Worker = "beat of " + truncate.Runes(beat.App, maxName)
	return s.applyReport(tx, server, celeryBeat, rows)
}
