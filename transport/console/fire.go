package console

import "signalbox/transport/api/shape"

func firePage(v *visit, id string) (_ *page, err error) {
	var e shape.FireExplanation
	if err := v.get(v.api("fires", id, "explain"), &e); err != nil {
		return nil, err
	}
	data := struct {
		scheduleRun
		Slug    string
		Why     *why
		Command *shape.Command
		Outcome *commandOutcome
	}{scheduleRun: scheduleRun{e.Fire}, Slug: v.project.Slug, Why: v.whyFire(e)}
	if e.Fire.CommandID != nil {
		if err := v.getIfAllowed(v.api("commands", e.Fire.CommandID), &data.Command); err != nil {
			return nil, err
		}
	}
	if e.Fire.TaskID != nil {
		if data.Outcome, err = v.taskOutcome(commandRow{}, e.Fire.Engine, *e.Fire.TaskID, "The task"); err != nil {
			return nil, err
		}
	}
	return &page{View: "fire", Data: data, Title: "Run of " + e.Fire.ScheduleName, State: data.State().Word, Live: true,
		CLI: v.cli("fires", "explain", id), Crumbs: []link{{Label: "Schedules", URL: v.projectURL("schedules")},
			{Label: e.Fire.ScheduleName, URL: v.projectURL("schedules", e.Fire.ScheduleID)}}}, nil
}
