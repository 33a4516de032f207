package api

import (
	"math"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/ops/capacity"
	"signalbox/transport/api/shape"
)

func diskRoutes() []route {
	return section{title: "Server", where: everywhere, resource: "home", readers: access.Admin, writers: access.Admin}.of(
		route{at: "PUT /disk/limit", id: "setHistoryLimit", op: withBody[shape.SetHistoryLimit, shape.HistoryLimitEffect]((*API).setHistoryLimit),
			about: "Set the size limit of history. See [disk space](disk.md). 409 if `agent.history_size_limit` is set."},
	)
}

func (a *API) setHistoryLimit(c *call, in shape.SetHistoryLimit) (shape.HistoryLimitEffect, error) {
	choice, err := a.Capacity.Consider(c.Context(), in.Limit)
	if err == nil && !in.DryRun {
		err = a.Capacity.SetLimit(c.Context(), c.who, choice)
	}
	return shape.HistoryLimitEffect{LimitBytes: choice.Bytes, ExcessBytes: choice.Excess}, err
}

func diskOf(r capacity.Report) *shape.Disk {
	out := &shape.Disk{UsageText: r.UsageText(), ForecastText: r.ForecastText(), History: shape.HistoryLimit{Limit: optional.Of(string(r.Limit)),
		Configured: r.Configured, LimitBytes: r.LimitBytes, AutoBytes: r.AutoBytes, UsedBytes: r.Used, PrunedTasks: r.Evicted.Tasks,
		PrunedEvents: r.Evicted.Events, PrunedAt: optional.Of(shape.Time(r.Evicted.LastAt)), Text: r.LimitText()}}
	for _, p := range r.Parts() {
		out.Usage = append(out.Usage, shape.DiskPart{Part: p.Name, Label: p.Label, Bytes: p.Bytes})
	}
	days := func(n float64) *float64 {
		if n = math.Round(n*100) / 100; math.IsInf(n, 1) {
			return nil
		}
		return &n
	}
	if f := r.Forecast; f != nil {
		out.Forecast = &shape.DiskForecast{MeasuredHours: f.Hours, DatabaseGrowth: f.Growth, OtherGrowth: f.OutsideGrowth, DaysLeft: days(f.FullIn),
			BackupDaysLeft: days(f.BackupsStopIn), LimitDaysLeft: days(f.LimitIn), FittingDays: days(f.FittingDays)}
	}
	return out
}
