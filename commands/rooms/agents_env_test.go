package rooms

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"signalbox/commands/cli"
)

func FuzzEnvFile(f *testing.F) {
	for _, seed := range []string{"A=1\r\n# note\n\nexport B=\"x y\"\nC='$D'\nE=", "A='open", "A=1 # x\nB='2' #y", "A=\"x\"y", "=1", "A B=1", " $x=\\ "} {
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

func TestLinesAddedToTheRunnersFile(t *testing.T) {
	const registered = "SWITCH_API_ENDPOINT=http://127.0.0.1:1 # local\nSWITCH_API_TOKEN=key\nSWITCH_AGENT_ID=00000000-0000-4000-8000-000000000001\n"
	for _, c := range []struct{ line, inherited, passed, warning string }{
		{line: "KEY=hush # at work", passed: "KEY=hush"},
		{line: "\ufeffKEY='hush'\t#at work\r", passed: "KEY=hush"},
		{line: "KEY=hu#s$h\nhush==", passed: "KEY=hu#s$h"},
		{line: "KEY=hush\nURL=hush", passed: "KEY=hush", warning: "only with --env URL"},
		{line: "KEY=hush\nPATH=$HOME/bin:$PATH", passed: "KEY=hush", warning: "PATH has a $ or ~, but nothing is expanded"},
		{line: "KEY= hush", passed: "KEY= hush", warning: "KEY has white space"},
		{inherited: "KEY=hush # at work", passed: "KEY=hush # at work", warning: "KEY has a comment"},
	} {
		r := runnerFlags{envFile: t.TempDir() + "/bot.env", pass: []string{"KEY"}}
		if err := os.WriteFile(r.envFile, []byte(registered+c.line+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		var stderr strings.Builder
		err := r.complete(cli.NewOptions(cli.Stdio{Err: &stderr, Env: []string{c.inherited}}, cli.Assets{}))
		said := stderr.String()
		if err != nil || !slices.Contains(r.Env, c.passed) {
			t.Errorf("%+v: passed on %q, %v", c, r.Env, err)
		}
		if !strings.Contains(said, c.warning) || c.warning == "" && said != "" || strings.Contains(said, "hush") {
			t.Errorf("%+v: printed %q", c, said)
		}
	}
}
