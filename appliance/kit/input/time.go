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

var (
	// timeParts splits a time into date, time of day and offset.
	timeParts = regexp.MustCompile(`^([\dW-]+)(?:(?:T| +)([\d:.,]+) ?(Z|UTC|GMT|[+-][\d:]+)?)?$`)

	calendarDate = regexp.MustCompile(`^(?:\d{4}-\d\d-\d\d|\d{8})$`)
	ordinalDate  = regexp.MustCompile(`^\d{4}-\d{3}$`)
	weekDate     = regexp.MustCompile(`^(\d{4})-?W(\d\d)-?([1-7])$`)
	timeOfDay    = regexp.MustCompile(`^(\d\d)(?::?(\d\d)(?::?(\d\d)(?:[.,](\d+))?)?)?$`)
	zoneOffset   = regexp.MustCompile(`^([+-])([01]\d|2[0-3])(?::?([0-5]\d))?$`)
)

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
	text = strings.ReplaceAll(strings.TrimSpace(text), "\u2212", "-") // the standard's own minus sign
	m := timeParts.FindStringSubmatch(strings.ToUpper(text))
	if m == nil {
		return time.Time{}, false, ErrTime
	}
	midnight, dateOK := date(m[1])
	clock, clockOK := sinceMidnight(m[2])
	ahead, offsetOK := offset(m[3])
	t = midnight.Add(clock - ahead)
	if !dateOK || !clockOK || !offsetOK || midnight.Year() < 1 {
		return time.Time{}, false, ErrTime
	}
	return t, m[3] != "", nil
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

// AsOfNear is AsOf in the zone of now. It also takes the words today and yesterday as dates, with or without a time of day.
func AsOfNear(text string, now time.Time) (time.Time, error) {
	word, clock, _ := strings.Cut(strings.TrimSpace(text), " ")
	if back, ok := map[string]int{"today": 0, "yesterday": 1}[strings.ToLower(word)]; ok {
		text = now.AddDate(0, 0, -back).Format(time.DateOnly) + " " + clock
	}
	return AsOf(text, now.Location())
}

func date(text string) (time.Time, bool) {
	switch {
	case calendarDate.MatchString(text):
		t, err := time.Parse("20060102", strings.ReplaceAll(text, "-", ""))
		return t, err == nil
	case ordinalDate.MatchString(text):
		t, err := time.Parse("2006-002", text)
		return t, err == nil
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

func sinceMidnight(text string) (time.Duration, bool) {
	if text == "" {
		return 0, true
	}
	if strings.IndexByte(text, ':') == 1 {
		text = "0" + text
	}
	m := timeOfDay.FindStringSubmatch(text)
	if m == nil {
		return 0, false
	}
	hour, minute, second := number(m[1]), number(m[2]), number(m[3])
	d := time.Duration(hour*3600+minute*60+second)*time.Second + time.Duration(number((m[4] + "000000000")[:9]))
	return d, minute < 60 && second < 60 && d <= day // 24:00 is the end of the day
}

func offset(text string) (time.Duration, bool) {
	if !strings.ContainsAny(text, "+-") {
		return 0, true
	}
	m := zoneOffset.FindStringSubmatch(text)
	if m == nil {
		return 0, false
	}
	d := time.Duration(number(m[2])*60+number(m[3])) * time.Minute
	if m[1] == "-" {
		d = -d
	}
	return d, true
}

// number reads the few digits that a pattern has matched; none are 0.
func number(digits string) int {
	n, _ := strconv.Atoi(digits)
	return n
}
