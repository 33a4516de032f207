package hours

import (
	"fmt"
	"math/bits"
	"strings"
	"unicode"
)

// dayList is the weekdays in front of a span, with the place where its author may have meant it to end: in
// "sat,sun, mon-fri 22:00-06:00" the weekend was probably meant to be open all day.
type dayList struct {
	head, tail uint8 // before and after the last of the strongest separators
	strongest  separator
	tied       bool // there are several of those
}

type separator int

const (
	comma separator = iota + 1
	space
	semicolon
)

func (l *dayList) all() uint8 { return l.head | l.tail }

// add appends days that follow the text gap.
func (l *dayList) add(gap string, days uint8) {
	sep := comma
	if strings.Contains(gap, ";") {
		sep = semicolon
	} else if strings.ContainsFunc(gap, unicode.IsSpace) {
		sep = space
	}
	if l.all() != 0 && sep >= l.strongest {
		*l = dayList{head: l.all(), strongest: sep, tied: sep == l.strongest}
	}
	l.tail |= days
}

// takeDays returns the days of the span s, and adds those that are open all day. Only a semicolon that divides the whole week ends a list:
// "sat;sun 22:00-06:00" has always meant two nights, but nobody lists all seven days to say "daily".
func (h *Hours) takeDays(l dayList, s span) uint8 {
	wholeWeek, oneSemicolon := l.all() == everyDay, l.strongest == semicolon && !l.tied
	var meant string
	switch {
	case l.head == 0 || s.length == day || l.tied && bits.OnesCount8(l.tail) == 1 || !wholeWeek && !oneSemicolon:
		return l.all()
	case wholeWeek && oneSemicolon:
		h.spans = append(h.spans, span{days: l.head, length: day})
		return l.tail
	case wholeWeek:
		meant = spellDays(l.head) + ";"
	default:
		meant = spellDays(l.head) + " 00:00-24:00,"
	}
	h.warnings = append(h.warnings, fmt.Sprintf(`the hours %s apply to %s too; to open those days all day, write "%s %s %[1]s"`,
		s.times(), spellDays(l.head), meant, spellDays(l.tail)))
	return l.all()
}

// reviewTrailing checks whole days after a daily span. "22:00-06:00, sat,sun" is nights and weekends, but "22:00-06:00, mon-fri"
// leaves hardly anything closed.
func (h *Hours) reviewTrailing(days uint8) {
	n := len(h.spans)
	if n == 0 || h.spans[n-1].days != everyDay || bits.OnesCount8(days) < 4 {
		return
	}
	h.warnings = append(h.warnings, fmt.Sprintf(`the hours include all of %s, besides %s every day; for those hours on those days only, write "%[1]s %[2]s"`,
		spellDays(days), h.spans[n-1].times()))
}

// Warnings says where valid hours probably do not mean what their author thought. Each is a sentence without capital or full stop.
func Warnings(text string) []string {
	h, _ := Parse(text)
	return h.warnings
}
