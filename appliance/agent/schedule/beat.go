package schedule

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The adapter of Celery beat reports an entry as it was written: it joins the five arguments of crontab() with spaces, each as
// Python prints it. They follow Celery's grammar and not crontab's, and may hold spaces themselves, as "6, 18" and [6, 18] do.

// beatField is the range of one argument of crontab().
type beatField struct{ first, last int }

// beatFields are minute, hour, day of the month, month and day of the week.
var beatFields = [...]beatField{{0, 59}, {0, 23}, {1, 31}, {1, 12}, {0, 6}}

var (
	spacedComma      = regexp.MustCompile(`\s*,\s*`)
	pythonRange      = regexp.MustCompile(`^range\((-?\d+),(-?\d+)(?:,(-?\d+))?\)$`)
	pythonCollection = regexp.MustCompile(`^(?:frozenset\()?[\[({]([\d,]+?),?[\])}]\)?$`)
	// Celery ignores whatever follows a range or a step.
	beatSpan      = regexp.MustCompile(`^(?:\*|(\w+)-(\w+))(?:/(\w*))?`)
	beatFrequency = regexp.MustCompile(`^<freq: (?:now|(\d+\.\d\d) (second|minute|hour|day)s?)>$`)
)

var (
	beatMonths   = strings.Fields("jan feb mar apr may jun jul aug sep oct nov dec")
	beatWeekdays = strings.Fields("sun mon tue wed thu fri sat")
)

// fromBeat reports whether the expression is the adapter's own. That of a user's record follows crontab.
func (s *Schedule) fromBeat() bool { return s.Scheduler == celeryBeat && s.Reported() }

// beatCrontab translates a reported entry into crontab's grammar.
func beatCrontab(expression string) (_ string, ok bool) {
	fields := strings.Fields(spacedComma.ReplaceAllString(expression, ","))
	if len(fields) != len(beatFields) {
		return "", false
	}
	for i, f := range beatFields {
		values := f.values(fields[i])
		if len(values) == 0 || slices.ContainsFunc(values, f.excludes) {
			return "", false
		}
		fields[i] = f.list(values)
	}
	return strings.Join(fields, " "), true
}

func (f beatField) excludes(n int) bool { return n < f.first || n > f.last }

func (f beatField) list(values []int) string {
	slices.Sort(values)
	values = slices.Compact(values)
	if len(values) == f.last-f.first+1 {
		return "*"
	}
	texts := make([]string, len(values))
	for i, n := range values {
		texts[i] = strconv.Itoa(n)
	}
	return strings.Join(texts, ",")
}

// values returns nil for an argument that cannot be read.
func (f beatField) values(text string) (values []int) {
	if m := pythonRange.FindStringSubmatch(text); m != nil {
		return f.rangeValues(m[1], m[2], m[3])
	}
	if m := pythonCollection.FindStringSubmatch(text); m != nil {
		text = m[1]
	}
	for part := range strings.SplitSeq(text, ",") {
		some := f.partValues(part)
		if some == nil {
			return nil
		}
		values = append(values, some...)
	}
	return values
}

func (f beatField) rangeValues(startText, stopText, stepText string) (values []int) {
	start, _ := strconv.Atoi(startText) // the pattern admits only numbers, and one that overflows is out of range
	stop, _ := strconv.Atoi(stopText)
	step := 1
	if stepText != "" {
		step, _ = strconv.Atoi(stepText)
	}
	for n := start; step > 0 && n < stop || step < 0 && n > stop; n += step {
		if f.excludes(n) {
			return nil
		}
		values = append(values, n)
	}
	return values
}

// partValues reads one entry of a list. A range may wrap around, as in 22-6, and a step counts along it.
func (f beatField) partValues(part string) (values []int) {
	m := beatSpan.FindStringSubmatch(part)
	if m == nil {
		return []int{beatNumber(part)}
	}
	from, to := f.first, f.last
	if m[1] != "" {
		from, to = beatNumber(m[1]), beatNumber(m[2])
	}
	step := 1
	if strings.Contains(m[0], "/") {
		step, _ = strconv.Atoi(m[3]) // 0 for anything but a number
	}
	if f.excludes(from) || f.excludes(to) || step < 1 {
		return nil
	}
	size := f.last - f.first + 1
	length := (to - from + size) % size
	for i := 0; i <= length; i += min(step, size) {
		values = append(values, f.first+(from-f.first+i)%size)
	}
	return values
}

// beatNumber returns -1 for a text that is neither a number nor a name. Celery reads only three letters of a name.
func beatNumber(text string) int {
	n, err := strconv.Atoi(text)
	if err == nil {
		return n
	}
	name := strings.ToLower(text[:min(3, len(text))])
	month := slices.Index(beatMonths, name)
	if month >= 0 {
		return month + 1
	}
	return slices.Index(beatWeekdays, name)
}

// beatInterval reads schedule(timedelta(…)), which the adapter reports as a cron entry like "<freq: 1.67 hours>". Celery has
// rounded that figure, so this is the longest interval that it can stand for.
func beatInterval(expression string) (every time.Duration, ok bool) {
	m := beatFrequency.FindStringSubmatch(expression)
	switch {
	case m == nil:
		return 0, false
	case m[1] == "": // less than a second
		return time.Second, true
	}
	hundredths, _ := strconv.ParseFloat(strings.Replace(m[1], ".", "", 1), 64) // the pattern admits only numbers
	seconds := (hundredths + 0.5) * intervalUnits[m[2]].Seconds() / 100
	if seconds < 1 || seconds > maxInterval.Seconds() {
		return 0, false
	}
	return time.Duration(seconds) * time.Second, true
}
