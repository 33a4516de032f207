package hours

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"signalbox/appliance/kit/input"
)

const (
	maxText  = 256
	maxSpans = 14
)

var (
	dayNames = []string{"monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"}
	dash     = regexp.MustCompile(`\s*[-–]\s*`)
	times    = regexp.MustCompile(`^(\d\d?):(\d\d)-(\d\d?):(\d\d)$`)
	// unparted is a word after the last span, with no comma between.
	unparted = regexp.MustCompile(`:\d\d\s+[a-z][^:]*$`)

	errForm = errors.New(`must be hours such as "22:00-06:00" or "mon-fri 01:00-05:00, sat,sun Europe/Berlin"`)
)

// Parse reads spans such as 22:00-06:00, each with the weekdays on which it begins in front, and a time zone at the end.
// Weekdays hold for the spans that follow them, and for the whole day when none does. The empty text and "always" are always
// open. An error is the second half of a sentence: the caller puts the name of the field in front.
func Parse(text string) (Hours, error) {
	if len(text) > maxText {
		return Hours{}, fmt.Errorf("must have at most %d bytes", maxText)
	}
	text = strings.ToLower(strings.TrimSpace(text))
	if text == "" || text == "always" {
		return Hours{}, nil
	}
	rest := dash.ReplaceAllString(text, "-")
	words := strings.FieldsFunc(rest, func(r rune) bool { return r == ',' || r == ';' || unicode.IsSpace(r) })
	var h Hours
	var waiting dayList // no span has followed these days yet
	days := uint8(everyDay)
	for i, word := range words {
		var gap string
		gap, rest, _ = strings.Cut(rest, word)
		if more, ok := parseDays(word); ok {
			waiting.add(gap, more)
			continue
		}
		if m := times.FindStringSubmatch(word); m != nil {
			s, err := parseSpan(m[1:])
			if err != nil {
				return Hours{}, err
			}
			if waiting.all() != 0 {
				days = h.takeDays(waiting, s)
			}
			s.days, waiting = days, dayList{}
			h.spans = append(h.spans, s)
			continue
		}
		if i == 0 || i < len(words)-1 || word[0] < 'a' {
			return Hours{}, errForm
		}
		var err error
		if h.zone, err = input.Zone(word); err != nil {
			return Hours{}, errors.New("must end with hours, a weekday, or a time zone of the IANA database such as UTC or Europe/Berlin")
		}
	}
	if days = waiting.all(); days != 0 {
		if unparted.MatchString(text) { // who writes "22:00-06:00 mon-fri" does not mean five whole days
			return Hours{}, errors.New(`must have weekdays before their hours, as in "mon-fri 22:00-06:00", or after a comma if they are open all day`)
		}
		h.reviewTrailing(days)
		h.spans = append(h.spans, span{days: days, length: day})
	}
	switch {
	case len(h.spans) == 0:
		return Hours{}, errForm
	case len(h.spans) > maxSpans || len(h.String()) > maxText:
		return Hours{}, fmt.Errorf("must have at most %d spans, and %d bytes when written out", maxSpans, maxText)
	}
	return h, nil
}

// parseDays reads "sat" or "fri-mon".
func parseDays(word string) (days uint8, ok bool) {
	find := func(name string) int {
		return slices.IndexFunc(dayNames, func(d string) bool { return len(name) >= 3 && strings.HasPrefix(d, name) })
	}
	from, to, several := strings.Cut(word, "-")
	if !several {
		to = from
	}
	first, last := find(from), find(to)
	if first < 0 || last < 0 {
		return 0, false
	}
	for d := first; d != last; d = (d + 1) % 7 {
		days |= 1 << d
	}
	return days | 1<<last, true
}

// parseSpan reads the hour and the minute of a beginning and of an end.
func parseSpan(digits []string) (span, error) {
	var n [4]int
	for i := range n {
		n[i], _ = strconv.Atoi(digits[i]) // one or two digits
	}
	from, to := n[0]*60+n[1], n[2]*60+n[3]
	switch {
	case n[1] > 59 || n[3] > 59 || from >= day || to > day:
		return span{}, errors.New("must have times from 00:00 to 23:59, or 24:00 as an end")
	case from == to:
		return span{}, errors.New("must not have a span that ends when it begins: the whole day is 00:00-24:00")
	case to < from:
		to += day
	}
	return span{from: from, length: to - from}, nil
}

// String is the text that Parse reads as the same hours.
func (h Hours) String() string {
	var parts []string
	days := uint8(everyDay)
	for _, s := range h.spans {
		part := s.times()
		if s.days != days {
			days, part = s.days, spellDays(s.days)+" "+part
		}
		parts = append(parts, part)
	}
	text := strings.Join(parts, ", ")
	if h.zone != nil {
		text += " " + h.zone.String()
	}
	return text
}

func (s span) times() string {
	to := s.from + s.length
	if to > day {
		to -= day
	}
	return fmt.Sprintf("%02d:%02d-%02d:%02d", s.from/60, s.from%60, to/60, to%60)
}

func spellDays(days uint8) string {
	var runs []string
	for d := 0; d < 7; d++ {
		if days&(1<<d) == 0 {
			continue
		}
		run := dayNames[d][:3]
		if days&(2<<d) != 0 {
			for days&(2<<d) != 0 {
				d++
			}
			run += "-" + dayNames[d][:3]
		}
		runs = append(runs, run)
	}
	return strings.Join(runs, ",")
}
