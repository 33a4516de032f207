package capacity

import (
	"math"
	"slices"
	"time"
)

const (
	// minHours of measurements make a forecast. Other programs' files come and go, and need minOutsideHours.
	minHours        = 3
	minOutsideHours = 12
	horizonDays     = 365
	maxFittingDays  = 3650
	// A warning begins at warnDays and lasts until clearDays, so that a forecast near the line does not send one every hour.
	warnDays  = 7
	clearDays = 10
)

// Forecast continues the growth of the last day. Times are days from now, and +Inf for what does not happen within a year.
type Forecast struct {
	Hours         int   // of measurements
	Growth        int64 // bytes a day, of the database; negative while it shrinks
	OutsideGrowth int64 // of attachments and other programs' files

	FullIn        float64 // only the reserve is left
	BackupsStopIn float64
	LimitIn       float64
	SettlesAt     int64   // the size at which retention ends the growth; 0: it does not
	FittingDays   float64 // of history, within the limit or else within the automatic one; +Inf while none arrives
}

// rates are bytes a day.
type rates struct {
	hours          int
	database       float64
	history, other float64 // of the database, if there were no limit
	intake         float64 // of history, if there were no retention either
	outside        float64
}

// ratesOf leaves out the times in which the server was off or its clock was set.
func ratesOf(samples []sample) (r rates) {
	var span time.Duration
	var sum sample
	var lostRoom []float64
	for i := 1; i < len(samples); i++ {
		a, b := samples[i-1], samples[i]
		d := b.At.Sub(a.At)
		if d <= 0 || d >= 2*sampleEvery {
			continue
		}
		span += d
		sum.Used += b.Used - a.Used
		sum.History += b.History - a.History
		sum.Evicted += b.Evicted - a.Evicted
		sum.Attachments += b.Attachments - a.Attachments
		sum.Tasks += b.Tasks - a.Tasks
		lostRoom = append(lostRoom, float64(a.Room-b.Room)*float64(day)/float64(d))
	}
	if r.hours = len(lostRoom); r.hours == 0 {
		return r
	}
	daily := func(n int64) float64 { return float64(n) * float64(day) / float64(span) }
	unlimited := max(0, daily(sum.Used+sum.Evicted))
	r.database = daily(sum.Used)
	r.other = min(max(0, daily(sum.Used-sum.History)), unlimited) // the parts are estimates, and their sum is exact
	r.history = unlimited - r.other
	r.intake = max(r.history, daily(sum.Tasks)*samples[len(samples)-1].TaskBytes)
	if r.outside = max(0, daily(sum.Attachments)); r.hours >= minOutsideHours {
		slices.Sort(lostRoom)
		r.outside = max(r.outside, lostRoom[(r.hours-1)/2]) // the median, since one large file is no trend
	}
	return r
}

// forecast returns nil while there are too few measurements.
func forecast(r Report, samples []sample) *Forecast {
	rate := ratesOf(samples)
	if rate.hours < minHours || r.Disk.Total == 0 {
		return nil
	}
	last, limit := samples[len(samples)-1], float64(r.LimitBytes)
	other := float64(min(last.Used-last.History, r.Used))
	history := float64(r.Used) - other
	retained := max(history, rate.intake*last.KeptDays)
	unlimited := func(t float64) float64 { return other + rate.other*t + min(history+rate.history*t, retained) }
	database := func(t float64) float64 {
		if limit == 0 || r.stuck && history > limit/historyFloor+limit/slack { // what is left of history cannot be deleted
			return unlimited(t)
		}
		return min(unlimited(t), max(limit, other+rate.other*t+limit/historyFloor))
	}
	// A backup under way has room for a while that the last sample still shows.
	room := func(t float64) float64 {
		return float64(max(r.Disk.room(), last.Room)-r.Disk.Snapshots) - rate.outside*t
	}

	never := math.Inf(1)
	f := &Forecast{Hours: rate.hours, Growth: int64(rate.database), OutsideGrowth: int64(rate.outside),
		BackupsStopIn: never, LimitIn: never, FittingDays: never}
	var lastBackup float64
	if r.Disk.HasBackups { // they stop when the next does not fit beside the last, which then stays
		f.BackupsStopIn = firstDay(func(t float64) bool { return 3*database(t) > room(t) })
		if lastBackup = database(min(f.BackupsStopIn, horizonDays)); f.BackupsStopIn == 0 {
			lastBackup = float64(r.Disk.Backups)
		}
	}
	f.FullIn = firstDay(func(t float64) bool { return database(t)+lastBackup > room(t) })
	budget := float64(r.AutoBytes)
	if limit > 0 {
		f.LimitIn, budget = firstDay(func(t float64) bool { return unlimited(t) > limit }), limit
		if f.FullIn <= f.LimitIn && f.FullIn != never { // a limit that the disk cannot hold
			f.LimitIn, budget = never, min(limit, float64(r.AutoBytes))
		}
	}
	if rate.history > 0 && (retained-history)/rate.history < min(f.FullIn, f.LimitIn) {
		f.SettlesAt = int64(other + retained)
	}
	if rate.intake > 0 {
		f.FittingDays = min(max(budget-other, budget/historyFloor)/rate.intake, maxFittingDays)
	}
	return f
}

// firstDay finds when something comes true that then stays so.
func firstDay(holds func(days float64) bool) float64 {
	switch {
	case holds(0):
		return 0
	case !holds(horizonDays):
		return math.Inf(1)
	}
	from, to := 0.0, float64(horizonDays)
	for to-from > 0.001 {
		if mid := (from + to) / 2; holds(mid) {
			to = mid
		} else {
			from = mid
		}
	}
	return to
}

// Warning is a sentence while the disk is expected to be full, or too full for backups, within a week; else "".
func (s *Service) Warning() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.warning
}

// HasForecast reports whether this process has worked out its Warning yet.
func (s *Service) HasForecast() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hasForecast
}

func (s *Service) updateWarning() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hasForecast = true
	days := float64(warnDays)
	if s.warning != "" {
		days = clearDays
	}
	r := s.report()
	if s.warning = ""; r.Forecast != nil && min(r.Forecast.FullIn, r.Forecast.BackupsStopIn) <= days {
		s.warning = r.ForecastText() + " Free some space, keep fewer days, or set a size limit; `signalbox disk show` has details."
	}
}
