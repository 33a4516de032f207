package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestTOMLLimits(t *testing.T) {
	keys := func(n int) string {
		var b strings.Builder
		for i := range n {
			fmt.Fprintf(&b, "k%d=1\n", i)
		}
		return b.String()
	}
	const longKey = "a key must have at most 1024 bytes"
	for _, c := range []struct{ name, text, refusal string }{
		{"longest key", strings.Repeat("a.", 511) + "aa=1", ""},
		{"dotted key", "\n" + strings.Repeat("a.", 512) + "a=1", "line 2: " + longKey},
		{"empty names", strings.Repeat(`"".`, 512) + "a=1", longKey},
		{"table", "[" + strings.Repeat("a.", 600) + "a]", longKey},
		{"table and key", "[[" + strings.Repeat("a", 600) + "]]\n" + strings.Repeat("b", 600) + "=1", "line 2: " + longKey},
		{"next table", "[" + strings.Repeat("a", 600) + "]\n[" + strings.Repeat("b", 600) + "]", ""},
		{"inline tables", strings.Repeat("a={", 600) + strings.Repeat("}", 600), longKey},
		{"arrays", "a=" + strings.Repeat("[", 600) + strings.Repeat("]", 600), longKey},
		{"most keys", keys(50_000), ""},
		{"keys", keys(50_001), "at most 50000 keys"},
		{"values", "a=[" + strings.Repeat("1,", 500_000) + "]", "at most 500000 commas"},
		{"syntax error", "a = = 1", ""},
	} {
		err := CheckTOMLLimits([]byte(c.text))
		if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s: %v, want %q", c.name, err, c.refusal)
		}
	}
}
