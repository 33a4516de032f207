package roomrunner

import (
	"strings"
	"testing"
	"unicode/utf8"
)

var redraws = map[string]string{
	"sum 12\x1b[2D\x1b[K\n1250":    "sum \n1250",
	"\r\x1b[2K| busy\r\x1b[2KDone": "Done",
	"10% done\r99":                 "99% done",
	"a\r\n\tb\a":                   "a\n\tb",
	"ab\bc":                        "ac",
	"a 1\nb 1\n\x1b[2Aa 2\n\x1b[J": "a 2\n",
	"old\n\x1b[H\x1b[2Jnew":        "new",
	"a\x1b7wait\x1b8\x1b[Kb":       "ab",
	"a日本\x1b[2D\x1b[K":             "a日",
	"ae\u0301\x1b[D\x1b[K":         "a",
	"a\x1b[4Gb":                    "a  b",
	strings.Repeat("line\n", 300):  strings.Repeat("line\n", 300),
}

func TestOutputIsWhatATerminalShows(t *testing.T) {
	for output, want := range redraws {
		got := render(output)
		if got != want {
			t.Errorf("%q became %q, want %q", output, got, want)
		}
	}
}

func FuzzRender(f *testing.F) {
	for output := range redraws {
		f.Add(output)
	}
	f.Fuzz(func(t *testing.T, output string) {
		got := render(output)
		if !utf8.ValidString(got) || strings.ContainsAny(got, "\x1b\r\x00") || len(got) > 3*len(output)+maxBlanks {
			t.Errorf("%q became %q", output, got)
		}
	})
}
