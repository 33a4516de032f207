package input

import (
	"archive/zip"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/kit/rawjson"
)

func TestTimesInTheirUsualSpellings(t *testing.T) {
	for _, c := range []struct {
		want  string
		zoned bool
		texts []string
	}{
		{"2027-06-01T06:00:00Z", true, []string{"2027-06-01T08:00+02:00", "2027-06-01T06:00Z", "2027-06-01 08:00:00+02:00",
			"2027-06-01T08:00:00+0200", "2027-06-01T08:00:00+02", "2027-06-01 08:00:00 +0200", "20270601T060000Z", "20270601T0800+02",
			"2027-06-01t06z", "2027-06-01 06:00:00 UTC", " 2027-06-01T02:30\u221203:30\r", "2027-W22-2T06:00Z", "2027-152T06:00Z"}},
		{"2027-06-01T06:00:00.25Z", true, []string{"2027-06-01T06:00:00.25Z", "2027-06-01T08:00:00,250000000123+02:00"}},
		{"2027-06-01T08:00:00Z", false, []string{"2027-06-01T08:00:00", "2027-06-01 08:00", "2027-06-01 8:00"}},
		{"2027-06-01T00:00:00Z", false, []string{"2027-06-01", "20270601", "2027-05-31T24:00"}},
		{"2027-01-03T00:00:00Z", false, []string{"2026-W53-7"}},
	} {
		for _, text := range c.texts {
			if got, zoned, err := WallTime(text); got.Format(time.RFC3339Nano) != c.want || zoned != c.zoned || err != nil {
				t.Errorf("%q is %v, zoned %v, %v; want %s", text, got, zoned, err, c.want)
			}
		}
	}
	for _, text := range []string{"", "8", "2027", "2027-06", "1811836800", "01/06/2027", "2027-6-1", "2027-02-29", "0000-01-01", "2027-W53-1", "2027-366",
		"2027-06-01T", "2027-06-01T24:01", "2027-06-01T08:60", "2027-06-01T08:00:60", "2027-06-01 08.30", "2027-06-01T08:00+24",
		"2027-06-01 08:00 CEST", "2027-06-01 08:00 PM"} {
		if got, err := Time(text); err == nil {
			t.Errorf("%q was read as %v", text, got)
		}
	}
}

func TestDurations(t *testing.T) {
	for text, want := range map[string]time.Duration{"0": 0, "0d": 0, " 30s\r": 30 * time.Second, "1h30m": 90 * time.Minute,
		"+1.5h": 90 * time.Minute, "2d": 2 * day, "-1d12h": -36 * time.Hour, "106751d": 106751 * day} {
		if got, err := Duration(text); got != want || err != nil {
			t.Errorf("%q is %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "5", "0.5", "d", "1.5d", "--1s", "1d-1h", "1h1d", "1d2", "1M", "106752d", "106751d24h"} {
		if got, err := Duration(text); err == nil {
			t.Errorf("%q was read as %v", text, got)
		}
	}
}

func TestEveryZoneIsFoundInAnyCase(t *testing.T) {
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	database, err := zip.OpenReader(filepath.Join(strings.TrimSpace(string(root)), "lib/time/zoneinfo.zip"))
	if err != nil {
		t.Fatal(err)
	}
	defer database.Close()
	for _, f := range database.File {
		for _, name := range []string{strings.ToUpper(f.Name), strings.ToLower(f.Name), f.Name} {
			if loc, err := Zone(name); err != nil || loc.String() != f.Name {
				t.Errorf("%s is %v, %v", name, loc, err)
			}
		}
	}
	for _, name := range []string{"", "Local", "localtime", "Europe", "Europe/Atlantis", "Europe//Berlin", "CEST", "+02:00", "../UTC"} {
		if loc, err := Zone(name); err == nil {
			t.Errorf("%q was read as %v", name, loc)
		}
	}
}

// Whatever the stricter readers of Go and of the agent protocol take means the same here.
func FuzzTimesAndDurations(f *testing.F) {
	for _, seed := range []string{"2027-06-01T08:00:00.5+02:00", "2027-W22-2 08", "1d12h", "-1.5h"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		at, err := Time(text)
		if want, strict := rawjson.ParseTimeOrUTC(text); strict == nil && (err != nil || !at.Equal(want)) {
			t.Fatalf("%q is %v, %v; want %v", text, at, err, want)
		}
		d, err := Duration(text)
		if want, strict := time.ParseDuration(text); strict == nil && want >= 0 && (err != nil || d != want) {
			t.Fatalf("%q is %v, %v; want %v", text, d, err, want)
		}
	})
}
