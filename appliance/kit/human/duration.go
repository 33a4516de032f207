package human

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

const day = 24 * time.Hour

// Duration is exact and parseable, without trailing zero units: "5m", "1h0m5s".
func Duration(d time.Duration) string {
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

// CompactDuration is Duration without any zero unit: "1h5s".
func CompactDuration(d time.Duration) string {
	return strings.NewReplacer("h0m0s", "h", "m0s", "m", "h0m", "h").Replace(d.String())
}

// Span rounds down to one unit, for sentences: "90 s", "3 h".
func Span(d time.Duration) string {
	switch {
	case d < time.Second:
		return strconv.FormatInt(d.Milliseconds(), 10) + " ms"
	case d < 2*time.Minute:
		return strconv.FormatInt(int64(d/time.Second), 10) + " s"
	case d < 2*time.Hour:
		return strconv.FormatInt(int64(d/time.Minute), 10) + " min"
	case d < 48*time.Hour:
		return strconv.FormatInt(int64(d/time.Hour), 10) + " h"
	}
	return strconv.FormatInt(int64(d/(24*time.Hour)), 10) + " days"
}

// RoundedSpan rounds to the nearest, the longer the coarser: "2m5s", "3h20m", "7 days".
func RoundedSpan(d time.Duration) string {
	switch minutes := d.Round(time.Minute); {
	case minutes >= 2*day:
		return fmt.Sprintf("%d days", d.Round(day)/day)
	case minutes >= time.Hour:
		return strings.Replace(strings.TrimSuffix(minutes.String(), "0s"), "h0m", "h", 1)
	}
	return strings.Replace(d.Round(time.Second).String(), "m0s", "m", 1)
}

// FlooredSpan rounds down, so that a threshold never looks reached too early: "1h59m0s", "3 hours".
func FlooredSpan(d time.Duration) string {
	switch {
	case d >= 2*day:
		return fmt.Sprintf("%d days", d/day)
	case d >= 2*time.Hour:
		return fmt.Sprintf("%d hours", d/time.Hour)
	}
	return d.Truncate(time.Second).String()
}

// Elapsed pads its second unit, so that a running display keeps its width: "3m04s", "26h00m", "3d".
func Elapsed(d time.Duration) string {
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%ds", int(d.Seconds()))
	case d < time.Hour:
		return fmt.Sprintf("%dm%02ds", int(d.Minutes()), int(d.Seconds())%60)
	case d < 48*time.Hour:
		return fmt.Sprintf("%dh%02dm", int(d.Hours()), int(d.Minutes())%60)
	}
	return fmt.Sprintf("%dd", int(d.Hours())/24)
}

// Relative is a distance from now: "in 5s", "3m04s ago".
func Relative(d time.Duration) string {
	switch {
	case d > time.Second:
		return "in " + Elapsed(d)
	case d > -time.Second:
		return "now"
	}
	return Elapsed(-d) + " ago"
}

// DecimalSpan writes seconds in one unit with up to one decimal, for measurements: "1.5 min".
func DecimalSpan(seconds float64) string {
	in := func(n float64, unit string) string {
		return strings.TrimSuffix(fmt.Sprintf("%.1f", n), ".0") + " " + unit
	}
	switch {
	case seconds < 1:
		return fmt.Sprintf("%.0f ms", seconds*1000)
	case seconds < 60:
		return in(seconds, "s")
	case seconds < 3600:
		return in(seconds/60, "min")
	case seconds < 2*86400:
		return in(seconds/3600, "h")
	}
	return in(seconds/86400, "days")
}
