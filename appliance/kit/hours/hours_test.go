package hours

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"signalbox/appliance/kit/clock"
)

func parse(t *testing.T, text string) Hours {
	t.Helper()
	h, err := Parse(text)
	if err != nil {
		t.Fatalf("%q %v", text, err)
	}
	return h
}

func TestSpellings(t *testing.T) {
	for text, want := range map[string]string{
		"":                                 "",
		" Always ":                         "",
		"22:00 – 6:00":                     "22:00-06:00",
		"22:00-00:00;1:00-2:30":            "22:00-24:00, 01:00-02:30",
		"Mon-Fri 22:00-06:00, sat,sunday":  "mon-fri 22:00-06:00, sat-sun 00:00-24:00",
		"fri-mon,wed 1:00-2:00 3:00-4:00":  "mon,wed,fri-sun 01:00-02:00, 03:00-04:00",
		"sun 1:00-2:00 mon-sun 3:00-4:00":  "sun 01:00-02:00, mon-sun 03:00-04:00",
		"1:00-2:00 america/port-au-prince": "01:00-02:00 America/Port-au-Prince",
	} {
		if got := parse(t, text).String(); got != want {
			t.Errorf("%q is %q, want %q", text, got, want)
		}
	}
	for text, want := range map[string]string{
		"22-6": "such as", "UTC": "such as", ",": "such as", "night 1:00-2:00": "such as", "1:00-2:00 3:00": "such as",
		"22:00-06:00 mon-fri": "before their hours", "mon 1:00-2:00 sat,sun UTC": "before their hours",
		"24:00-01:00": "23:59", "1:60-2:00": "23:59", "1:00-24:01": "23:59", "5:00-05:00": "ends when it begins",
		"1:00-2:00 Mars/Base": "time zone", strings.Repeat("1:00-2:00,", 15): "14 spans", strings.Repeat(" ", 257): "256 bytes",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func TestOpeningAndClosing(t *testing.T) {
	at := func(text string) time.Time {
		v, _ := time.Parse("2006-01-02 15:04:05", text) // "never" is the zero time
		return v
	}
	for _, c := range []struct{ hours, now, opens, closes string }{
		{"", "2026-06-01 12:00:00", "2026-06-01 12:00:00", "never"},
		{"06:00-18:00, 18:00-06:00", "2026-06-01 12:00:00", "2026-06-01 12:00:00", "never"},
		{"22:00-06:00", "2026-06-01 21:59:59", "2026-06-01 22:00:00", "2026-06-02 06:00:00"},
		{"22:00-06:00", "2026-06-01 06:00:00", "2026-06-01 22:00:00", "2026-06-02 06:00:00"},
		{"sun 22:00-06:00", "2026-06-01 05:00:30", "2026-06-01 05:00:30", "2026-06-01 06:00:00"}, // a Monday
		{"fri 22:00-06:00, sat,sun", "2026-06-01 05:00:00", "2026-06-05 22:00:00", "2026-06-08 00:00:00"},
		{"22:00-06:00 Europe/Berlin", "2026-03-28 12:00:00", "2026-03-28 21:00:00", "2026-03-29 04:00:00"}, // a short night
		{"02:10-02:50 Europe/Berlin", "2026-03-28 12:00:00", "2026-03-30 00:10:00", "2026-03-30 00:50:00"}, // skipped
		{"02:10-02:50 Europe/Berlin", "2026-10-25 00:55:00", "2026-10-25 01:10:00", "2026-10-25 01:50:00"}, // repeated
	} {
		h := parse(t, c.hours).In(time.UTC)
		opens := h.NextOpen(at(c.now))
		if closes := h.NextClose(opens); !opens.Equal(at(c.opens)) || !closes.Equal(at(c.closes)) || h.Open(at(c.now)) != (c.now == c.opens) {
			t.Errorf("%q at %s: opens %v, closes %v", c.hours, c.now, opens, closes)
		}
	}
}

func TestDuring(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // which begins at midnight
		h, start := parse(t, "03:05-04:07 UTC"), time.Now()
		ctx, cancel, err := h.During(t.Context(), clock.System())
		if err != nil || time.Since(start) != 185*time.Minute {
			t.Fatal(time.Since(start), err)
		}
		defer cancel()
		<-ctx.Done()
		if !errors.Is(context.Cause(ctx), ErrClosed) || time.Since(start) != 247*time.Minute {
			t.Error(time.Since(start), context.Cause(ctx))
		}
		if _, _, err := h.During(ctx, clock.System()); err == nil {
			t.Error("a wait outlived its context")
		}
	})
}

func FuzzParse(f *testing.F) {
	f.Add("mon-fri 22:00-06:00, sat,sun Europe/Berlin")
	f.Add("sat,sun; mon-fri 22:00-06:00, tue-fri")
	f.Fuzz(func(t *testing.T, text string) {
		h, err := Parse(text)
		if err != nil {
			return
		}
		if again := parse(t, h.String()); again.String() != h.String() || again.warnings != nil || !h.Open(h.NextOpen(time.Unix(1e9, 0))) {
			t.Errorf("%q is %q, then %q", text, h, again)
		}
	})
}

func TestAmbiguousDays(t *testing.T) {
	for _, c := range []struct{ text, means, suggests string }{
		{"22:00-06:00, mon-fri", "22:00-06:00, mon-fri 00:00-24:00", "mon-fri 22:00-06:00"},
		{"sat,sun, mon-fri 22:00-06:00", "22:00-06:00", "sat-sun; mon-fri 22:00-06:00"},
		{"sat, sun, mon-fri 22:00-06:00", "22:00-06:00", "sat-sun; mon-fri 22:00-06:00"},
		{"sat;sun 22:00-06:00", "sat-sun 22:00-06:00", "sat 00:00-24:00, sun 22:00-06:00"},
		{"sat-sun; mon-fri 22:00-06:00", "sat-sun 00:00-24:00, mon-fri 22:00-06:00", ""},
		{"mon;tue;wed;thu;fri;sat;sun 22:00-06:00", "22:00-06:00", ""},
		{"22:00-06:00, sat,sun", "22:00-06:00, sat-sun 00:00-24:00", ""},
		{"sat 22:00-06:00, mon-fri", "sat 22:00-06:00, mon-fri 00:00-24:00", ""},
		{"mon, wed-fri 22:00-06:00", "mon,wed-fri 22:00-06:00", ""},
	} {
		warning := strings.Join(Warnings(c.text), "")
		_, suggested, _ := strings.Cut(strings.TrimSuffix(warning, `"`), `write "`)
		if got := parse(t, c.text).String(); got != c.means || suggested != c.suggests || parse(t, suggested).warnings != nil {
			t.Errorf("%q is %q, with the warning %q", c.text, got, warning)
		}
	}
}
