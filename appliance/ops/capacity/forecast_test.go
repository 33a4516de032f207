package capacity

import (
	"strings"
	"testing"
	"time"
)

const gib = 1 << 30

// trend is a server on a disk with 90 GiB of room. Sizes are GiB, and rates GiB a day.
type trend struct {
	hours                         int
	used, limit                   int64 // at the end
	growth, intake, other, others int64
	keptDays                      float64
	backups, stuck                bool
	change                        func([]sample)
}

func (c trend) text() string {
	var samples []sample
	for h := -int64(c.hours); h <= 0; h++ {
		at := func(daily int64) int64 { return daily * gib * h / 24 }
		samples = append(samples, sample{At: time.Unix(h*3600, 0), Used: c.used*gib + at(c.growth), History: c.used*gib + at(c.growth-c.other),
			Room: 90*gib - at(c.others), Tasks: at(c.intake), TaskBytes: 1, KeptDays: c.keptDays})
	}
	if c.change != nil {
		c.change(samples)
	}
	r := Report{Disk: Disk{Total: 100 * gib, Free: (91 - c.used) * gib, Reserve: gib, Database: c.used * gib, HasBackups: c.backups},
		Used: c.used * gib, LimitBytes: c.limit * gib, AutoBytes: 18 * gib, stuck: c.stuck}
	r.Forecast = forecast(r, samples)
	return r.ForecastText()
}

func TestForecast(t *testing.T) {
	const lasts = "At this rate the disk lasts more than a year."
	for name, c := range map[string]struct {
		trend
		want string
	}{
		"too little data":              {trend{hours: 2, used: 10, growth: 4}, "No forecast yet"},
		"time switched off is no data": {trend{hours: 3, used: 10, growth: 4, change: func(s []sample) { s[0].At = s[0].At.Add(-day) }}, "No forecast yet"},
		"fills": {trend{hours: 24, used: 10, growth: 4, keptDays: 30},
			"grows by 4.0 GiB a day (last 24 hours). The disk is full in about 20 days. A retention of 4 days would fit."},
		"backups stop first": {trend{hours: 24, used: 14, growth: 2, keptDays: 60, backups: true},
			"Backups run out of room in about 8 days. The disk is full in about 23 days."},
		"retention ends it":               {trend{hours: 24, used: 10, growth: 4, keptDays: 7}, "Retention ends the growth of history at about 28.0 GiB. " + lasts},
		"the limit ends it":               {trend{hours: 24, used: 10, growth: 4, keptDays: 30, limit: 18, backups: true}, "The size limit ends the growth of history. " + lasts},
		"a limit beyond the disk":         {trend{hours: 24, used: 10, growth: 4, keptDays: 30, limit: 110}, "hours). The disk is full in about 20 days. A retention of 4"},
		"nothing left to delete":          {trend{hours: 24, used: 10, growth: 4, keptDays: 30, limit: 8, stuck: true}, "hours). The disk is full in about 20 days."},
		"settled":                         {trend{hours: 24, used: 10, intake: 2, keptDays: 5}, "not growing (last 24 hours). " + lasts + " A retention of 9 days"},
		"more tasks than a retention ago": {trend{hours: 24, used: 30, growth: 3, intake: 4, keptDays: 30}, "full in about 20 days"},
		"messages have no limit":          {trend{hours: 24, used: 10, growth: 2, other: 2, keptDays: 1, limit: 16}, "full in about 43 days"},
		"another program":                 {trend{hours: 24, used: 10, others: 16}, "other files grow by 16.0 GiB a day (last 24 hours). The disk is full in about 5 days."},
		"one large file":                  {trend{hours: 24, used: 10, change: func(s []sample) { s[0].Room += 50 * gib }}, lasts},
	} {
		if got := c.text(); !strings.Contains(got, c.want) {
			t.Errorf("%s:\n got %s\nwant %s", name, got, c.want)
		}
	}
}
