package input

import (
	"errors"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// ErrTime is the refusal of a text that is not a time, or names a day or an hour that does not exist.
var ErrTime = errors.New("must be an ISO 8601 time such as 2027-06-01T08:00:00+02:00 or 2027-06-01T06:00Z")

// dayZero is the day on which package time puts a time of day without a date.
var dayZero = time.Date(0, time.January, 1, 0, 0, 0, 0, time.UTC)

var weekDate = regexp.MustCompile(`^(\d{4})-?W(\d\d)-?([1-7])$`)

// Time reads an ISO 8601 time and returns it in UTC. A time without an offset is UTC.
func Time(text string) (time.Time, error) {
	t, _, err := WallTime(text)
	return t, err
}

// WallTime is Time for callers that have a time zone of their own. If the text has no offset, zoned is false and t shows
// in UTC what the clock on the wall shows.
//
// Date and time are joined by T or a space and may be written without hyphens and colons. Seconds, minutes or the whole
// time of day may be left out. The offset is Z, UTC, +02, +0200 or +02:00. Case does not matter.
func WallTime(text string) (t time.Time, zoned bool, err error) {
	text = strings.ToUpper(strings.ReplaceAll(strings.TrimSpace(text), "\u2212", "-")) // the standard's own minus sign
	clock, zone := "00:00:00", "Z"
	if i := strings.IndexAny(text, "T "); i >= 0 {
		text, clock = text[:i], text[i+1:]
	}
	if i := strings.IndexAny(clock, "Z+-UG"); i >= 0 {
		clock, zone, zoned = clock[:i], clock[i:], true
	}
	midnight, dateOK := date(text)
	if rest, ok := strings.CutPrefix(clock, "24"); ok && strings.Trim(rest, "0:., ") == "" { // the end of the day
		clock, midnight = "00"+rest, midnight.Add(day)
	}
	c, clockOK := parse(strings.TrimSpace(clock), "15:04:05", "15:04", "15", "150405", "1504")
	z, zoneOK := parse(zone, "Z07:00", "Z0700", "Z07", "Z07:00:00", "UTC", "GMT")
	_, ahead := z.Zone()
	if !dateOK || !clockOK || !zoneOK || midnight.Year() < 1 || max(ahead, -ahead) >= 24*60*60 {
		return time.Time{}, false, ErrTime
	}
	return midnight.Add(c.Sub(dayZero) - time.Duration(ahead)*time.Second), zoned, nil
}

// AsOf reads the time of which a state is wanted. A date stands for its end, and a time without an offset is in the given zone.
func AsOf(text string, zone *time.Location) (time.Time, error) {
	t, zoned, err := WallTime(text)
	if err != nil || zoned {
		return t, err
	}
	if _, dateOnly := date(strings.ToUpper(strings.TrimSpace(text))); dateOnly {
		t = t.AddDate(0, 0, 1).Add(-time.Microsecond)
	}
	return time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), zone), nil
}

// AsOfNear is AsOf in the zone of now. It also takes the words today and yesterday as dates, with or without a time of day, and
// times as pages and tables show them.
func AsOfNear(text string, now time.Time) (time.Time, error) {
	if t, ok := shownTime(text, now); ok {
		return t, nil
	}
	word, clock, _ := strings.Cut(strings.TrimSpace(text), " ")
	if back, ok := map[string]int{"today": 0, "yesterday": 1}[strings.ToLower(word)]; ok {
		text = now.AddDate(0, 0, -back).Format(time.DateOnly) + " " + clock
	}
	return AsOf(text, now.Location())
}

// parse reads text by the first layout that fits.
func parse(text string, layouts ...string) (time.Time, bool) {
	for _, layout := range layouts {
		if t, err := time.ParseInLocation(layout, text, time.UTC); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

func date(text string) (time.Time, bool) {
	if !strings.Contains(text, "W") { // package time has no layout for weeks
		return parse(text, time.DateOnly, "20060102", "2006-002")
	}
	m := weekDate.FindStringSubmatch(text)
	if m == nil {
		return time.Time{}, false
	}
	// Week 1 is the one that has the fourth of January.
	fourth := time.Date(number(m[1]), time.January, 4, 0, 0, 0, 0, time.UTC)
	monday := fourth.AddDate(0, 0, -(int(fourth.Weekday())+6)%7)
	t := monday.AddDate(0, 0, (number(m[2])-1)*7+number(m[3])-1)
	year, _ := t.ISOWeek()
	return t, year == fourth.Year()
}

// number reads the few digits that a pattern has matched.
func number(digits string) int {
	n, _ := strconv.Atoi(digits)
	return n
}
