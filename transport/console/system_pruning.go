package console

import (
	"net/http"

	"signalbox/transport/api/shape"
)

const (
	pruningConcern    = "trouble-pruning"
	clockConcern      = "trouble-clock_behind"
	resumePruningPath = "/pruning/resume"
)

func (v *visit) resumePruningAction() action {
	return action{Label: "Confirm settings…", URL: v.url("system", "pruning")}
}

func resumePruningForm(v *visit) (*form, error) {
	if err := v.need(http.MethodPost, resumePruningPath); err != nil {
		return nil, err
	}
	var state shape.Pruning
	if err := v.get("/pruning", &state); err != nil {
		return nil, err
	}
	f := &form{Title: "Confirm the settings", Cancel: v.url("system"), CLI: cli("pruning", "resume"), Text: []string{"Pruning is not paused."},
		Do: v.sending(http.MethodPost, resumePruningPath, done(v.url("system"), "Resumed pruning.")),
	}
	if !state.Paused {
		return f, nil
	}
	f.Verb, f.Danger = "Resume pruning", true
	f.Text = []string{plain(state.Reason), "History and backups that these settings do not keep will be permanently deleted. " +
		"If one is wrong, correct the configuration and restart the server first."}
	if state.ClockBehind {
		f.Title, f.Verb = "Confirm the date", "The clock is right"
		f.Text[1] = "If the clock is wrong, correct it instead. Confirming resumes schedules from its date, and pruning with these settings."
	}
	for _, s := range state.Settings {
		f.Text = append(f.Text, s.Key+" = "+s.Value)
	}
	return f, nil
}
