package console

import (
	"signalbox/appliance/kit/input"
	"signalbox/transport/api/shape"
)

// periodFilter is the range control: a choice of recent periods, and two dates that asset/shell/period.js turns into since and until.
func (v *visit) periodFilter(recent field) []field {
	since := v.value("since")
	_, notAnAge := input.Duration(since)
	if since != "" && notAnAge != nil || v.value("until") != "" {
		choices := []option{{Value: since, Label: "Custom"}}
		for _, o := range recent.Options {
			if o.Value != since {
				choices = append(choices, o)
			}
		}
		recent.Options, recent.Value = choices, since
	}
	return []field{recent, {Name: "until", Kind: "dates"}}
}

// period has the ends of a range; nil is an open one.
type period struct{ Since, Until *moment }

// Period is the range if it is a custom one, else nil.
func (f filters) Period() *period {
	for _, field := range f.Fields {
		_, notAnAge := input.Duration(field.Value)
		if field.Value != "" && (field.Name == "until" || field.Name == "since" && notAnAge != nil) {
			return &period{instant(shape.Timestamp(f.Query.Get("since")).Time()), instant(shape.Timestamp(f.Query.Get("until")).Time())}
		}
	}
	return nil
}

// HasRange reports whether any time is filtered out.
func (f filters) HasRange() bool { return f.Query.Has("since") || f.Query.Has("until") }

// IsEmptyRange reports whether no time lies between since and until.
func (f filters) IsEmptyRange() bool {
	since, until := shape.Timestamp(f.Query.Get("since")).Time(), shape.Timestamp(f.Query.Get("until")).Time()
	return !until.IsZero() && !since.Before(until)
}

// keepPeriod is query with the period of this page.
func (v *visit) keepPeriod(path string, pairs ...any) string {
	return query(path, append(pairs, "since", v.value("since"), "until", v.value("until"))...)
}
