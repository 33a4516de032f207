package truncate

import "testing"

func TestLimitsInBytes(t *testing.T) {
	for _, tt := range []struct {
		in          string
		n           int
		prefix, fit string
	}{
		{"", 3, "", ""},
		{"abcde", 5, "abcde", "abcde"},
		{"abcdef", 5, "abcde", "ab..."},
		{"日本語", 8, "日本", "日..."},
		{"😀", 3, "", "..."},
		{"\x80\x80\x80\x80\x80", 4, "", "..."},
	} {
		if got, want := [2]string{Bytes(tt.in, tt.n), FitBytes(tt.in, tt.n)}, [2]string{tt.prefix, tt.fit}; got != want {
			t.Errorf("%q in %d bytes: %q, want %q", tt.in, tt.n, got, want)
		}
	}
}

func TestLimitsInRunes(t *testing.T) {
	for _, tt := range []struct {
		in                   string
		n                    int
		prefix, fit, excerpt string
	}{
		{"", 1, "", "", ""},
		{"ab", 1, "a", "…", "a…"},
		{"日本語", 3, "日本語", "日本語", "日本語"},
		{"日本語", 2, "日本", "日…", "日本…"},
		{"a\xffbc", 3, "a\xffb", "a\xff…", "a\xffb…"},
	} {
		got := [3]string{Runes(tt.in, tt.n), FitRunes(tt.in, tt.n), Excerpt(tt.in, tt.n)}
		if want := [3]string{tt.prefix, tt.fit, tt.excerpt}; got != want {
			t.Errorf("%q in %d characters: %q, want %q", tt.in, tt.n, got, want)
		}
	}
}
