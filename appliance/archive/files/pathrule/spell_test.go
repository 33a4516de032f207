package pathrule

import (
	"slices"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	pb "signalbox/appliance/archive/archivepb"
)

func TestSpell(t *testing.T) {
	for raw, want := range map[string]string{
		"a/b c":                   "a/b c",
		"C:notes":                 "C:notes",
		"Grüße\uFFFD":             "Grüße\uFFFD",
		"photos/Icon\r":           `photos/Icon\x0d`,
		"two\nlines":              `two\x0alines`,
		`dev-disk\x2dby.mount`:    `dev-disk\x5cx2dby.mount`,
		"Gr\xfc\xdfe":             `Gr\xfc\xdfe`,
		"\u009b31m":               `\xc2\x9b31m`,
		strings.Repeat("\n", 255): strings.Repeat(`\x0a`, 255),
	} {
		if got := Spell(raw); got != want || Raw(got) != raw || CheckSpelled(got) != nil {
			t.Errorf("%q: spelled %s, back %q, check %v", raw, got, Raw(got), CheckSpelled(got))
		}
	}
}

func TestCheckSpelledRefuses(t *testing.T) {
	for _, path := range []string{"", "/a", "a/../b", `\x2e\x2e/a`, `a\x2fb`, `a\x00`, `a\x0D`, `a\b`, `a\x0`, `\xc3\xbc`, "a\r", "a\xff",
		`\x2earchive-control`, ControlDir + "/a", strings.Repeat(`\x0a`, 256)} {
		if CheckSpelled(path) == nil {
			t.Errorf("%q passes", path)
		}
	}
}

func TestSpelledNamesAtATarget(t *testing.T) {
	if err := CheckTarget(`Icon\x0d`, 0, &pb.FilesystemProfile{MaxNameBytes: 5}); err != nil {
		t.Errorf("a name of five bytes: %v", err)
	}
	if CheckTarget(`Icon\x0d`, 0, &pb.FilesystemProfile{WindowsNames: true}) == nil {
		t.Error("Windows holds a carriage return")
	}
}

func FuzzSpell(f *testing.F) {
	for _, s := range []string{"Icon\r", `\x2e\x2e/\x0d`, `a\x5cx0d`, "\xc3/\xbc"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		if text := Spell(s); Raw(text) != s || !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl) {
			t.Fatalf("%q is spelled %q", s, text)
		}
		if Check(s) == nil && (Spell(s) != s || CheckSpelled(s) != nil) {
			t.Fatalf("the plain path %q is not its own spelling", s)
		}
		if parts := strings.Split(Raw(s), "/"); CheckSpelled(s) == nil && (len(parts) != strings.Count(s, "/")+1 || slices.Contains(parts, "..")) {
			t.Fatalf("%q passes and means %q", s, Raw(s))
		}
	})
}
