package api

import (
	"signalbox/appliance/access"
	"signalbox/appliance/config"
	"signalbox/appliance/kit/date"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

// Pruning is the pause of all pruning, and the settings to confirm before it ends.
type Pruning interface {
	State() (paused bool, reason string, toConfirm []config.Entry)
	Resume(audit func(reason string) error) error
}

func pruningRoutes() []route {
	return section{title: "Server", where: everywhere, resource: "home", readers: access.Admin, writers: access.Admin}.of(
		route{at: "GET /pruning", id: "getPruning", op: noInput[shape.Pruning]((*API).getPruning),
			about: "Show whether pruning is [paused](backups.md#confirm-the-settings), and the settings to confirm."},
		route{at: "POST /pruning/resume", id: "resumePruning", op: noInput[shape.Pruning]((*API).resumePruning),
			about: "Confirm the settings in effect and the server's date, and resume pruning. 409 if it is not paused, or the date is before 2000."},
	)
}

func (a *API) getPruning(*call) (shape.Pruning, error) {
	paused, reason, toConfirm := a.Pruning.State()
	settings := each(toConfirm, func(e *config.Entry) shape.Setting { return shape.Setting{Key: e.Key, Value: e.Value} })
	return shape.Pruning{Paused: paused, Reason: optional.Of(reason), ClockBehind: date.Behind(a.opts.Clock), Settings: settings}, nil
}

func (a *API) resumePruning(c *call) (shape.Pruning, error) {
	err := a.Pruning.Resume(func(reason string) error {
		return a.appendAudit(c.Context(), c, "pruning.resumed", "database", "signalbox", map[string]any{"reason": reason})
	})
	if err != nil {
		return shape.Pruning{}, err
	}
	return a.getPruning(c)
}
