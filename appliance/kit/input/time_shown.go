package input

import (
	"cmp"
	"regexp"
	"strings"
	"time"
)

var (
	shownAge   = regexp.MustCompile(`^(\d+) ?(s|m|min|h|d|days?) ago$`)
	shownDay   = regexp.MustCompile(`^(\d\d?) ([a-z]{3})[a-z]*(?: (\d{4}))?(?:,? (?:at )?(\d\d?:[\d:.]+) ?(\S*))?$`)
	shownShift = regexp.MustCompile(`^(?:GMT|UTC)?([+-])(\d\d?):?(\d\d)?$`)
)

// shownTime reads "5 min ago", "9 Jan, 14:03:22" or "9 Sept 2026, 14:03:22 GMT-4". Without a year it is the last such day.
func shownTime(text string, now time.Time) (time.Time, bool) {
	text = strings.ToLower(strings.Join(strings.Fields(text), " "))
	if m := shownAge.FindStringSubmatch(text); m != nil {
		d, err := Duration(m[1] + m[2][:1])
		return now.Add(-d), err == nil
	}
	m := shownDay.FindStringSubmatch(text)
	if m == nil {
		return now, text == "just now"
	}
	year := cmp.Or(number(m[3]), now.Year())
	t, ok := shownDate(m, year, now.Location())
	if m[3] == "" && (!ok || t.After(now.Add(day))) {
		return shownDate(m, year-1, now.Location())
	}
	return t, ok
}

// shownDate takes a match of shownDay.
func shownDate(m []string, year int, here *time.Location) (time.Time, bool) {
	month, ok := parse(m[2], "Jan")
	date := time.Date(year, month.Month(), number(m[1]), 0, 0, 0, 0, time.UTC)
	if !ok || date.Day() != number(m[1]) {
		return date, false
	}
	wall, zone := date.Format(time.DateOnly)+" "+m[4], strings.ToUpper(strings.ReplaceAll(m[5], "\u2212", "-"))
	if zone == "GST" { // the one abbreviation of browsers that the time zone database lacks
		zone = "+04"
	}
	if shift := shownShift.FindStringSubmatch(zone); shift != nil {
		t, err := Time(wall + shift[1] + ("0" + shift[2])[len(shift[2])-1:] + ":" + cmp.Or(shift[3], "00"))
		return t, err == nil
	}
	if zone == "" || zone == "UTC" || zone == "GMT" {
		t, err := AsOf(wall+zone, here)
		return t, err == nil
	}
	// Other abbreviations mean several zones, so only those of this one count.
	t, err := Time(wall)
	for _, near := range []time.Time{t.Add(-day), t.Add(day)} {
		if name, ahead := near.In(here).Zone(); strings.EqualFold(name, zone) {
			return t.Add(-time.Duration(ahead) * time.Second), err == nil
		}
	}
	return t, false
}
