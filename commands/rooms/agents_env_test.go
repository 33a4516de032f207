package rooms

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

func FuzzEnvFile(f *testing.F) {
	for _, seed := range []string{"A=1\r\n# note\n\nexport B=\"x y\"\nC='$D'\nE=", "A='open", "A=\"x\"y", "=1", "A B=1", " $x=\\ "} {
		f.Add(seed)
	}
	refusal := regexp.MustCompile(`^--env-file: line \d+ must (be NAME=value|end with its closing quote)$`) // quotes no secret
	f.Fuzz(func(t *testing.T, text string) {
		env, err := parseEnvFile(text)
		if err != nil && (env != nil || !refusal.MatchString(err.Error())) {
			t.Fatalf("%q, %v", env, err)
		}
		for _, variable := range env {
			name, value, _ := strings.Cut(variable, "=")
			if name == "" || strings.Contains(variable, "\n") || !strings.Contains(text, name+"=") || !strings.Contains(text, value) {
				t.Fatalf("%q is no line of the file", variable)
			}
		}
		if !strings.ContainsAny(text, "'\n") {
			if env, err := parseEnvFile("export A='" + text + "'\n"); !slices.Equal(env, []string{"A=" + text}) {
				t.Fatalf("quoted, it became %q, %v", env, err)
			}
		}
	})
}
