package config

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestLeftoversOfEnvFilesAreRefusedByName(t *testing.T) {
	for line, want := range map[string]string{
		`SIGNALBOX_DATA_DIR="/data"`:                                        `data_dir: has a quotation mark at its start, got "\"/data\"" (env SIGNALBOX_DATA_DIR)`,
		"SIGNALBOX_DATA_DIR=/data\r":                                        "carriage return",
		"SIGNALBOX_DATA_DIR=/data ":                                         "white space at its end",
		"SIGNALBOX_DATA_DIR= /data":                                         "white space at its start",
		"SIGNALBOX_DATA_DIR=/data # the disk":                               "a comment",
		"SIGNALBOX_DATA_DIR=~/data":                                         "has a ~",
		"SIGNALBOX_DATA_DIR=$HOME/data":                                     "has a $",
		"SIGNALBOX_DATA_DIR=/d\xe4ten":                                      "another encoding",
		"\uFEFFSIGNALBOX_DATA_DIR=/data":                                    "SIGNALBOX_DATA_DIR: has a byte order mark",
		"SIGNALBOX_SERVER_ADMIN_SOCKET='/s'":                                "server.admin_socket: has a quotation mark",
		"SIGNALBOX_CONFIG=box.toml\r":                                       "carriage return",
		"SIGNALBOX_SECRET_FILE=~/secret":                                    "has a ~",
		"SIGNALBOX_LISTEN=127.0.0.1:1\r":                                    "server.listen",
		"SIGNALBOX_ARCHIVE_TOKEN=" + strings.Repeat("hush", 8) + "\r":       "archive.token: has a carriage return",
		"SIGNALBOX_PREVIOUS_SECRETS=" + strings.Repeat("hush", 8) + ",hush": "JSON form",
	} {
		if got := problems(t, LoadOptions{Env: []string{line}}); len(got) != 1 || !strings.Contains(got[0], want) || strings.Contains(got[0], "hush") {
			t.Errorf("%q: got %q, want %q", line, got, want)
		}
	}
}

func TestADataDirectoryWithAnOddNameStaysInUse(t *testing.T) {
	dir := t.TempDir() + "/d\r"
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	c, _, warnings := mustLoad(t, LoadOptions{Env: []string{"SIGNALBOX_DATA_DIR=" + dir, "SIGNALBOX_SERVER_ADMIN_SOCKET=s"}})
	if c.DataDir != dir || !strings.Contains(fmt.Sprint(warnings), "data_dir: has a carriage return") {
		t.Errorf("got %q with %v", c.DataDir, warnings)
	}
}

func TestAMasterSecretKeepsItsBytes(t *testing.T) {
	key := strings.Repeat("k", 32)
	for content, warned := range map[string]int{`"` + key + `"`: 1, "\uFEFF" + key: 1, "\xff\xfe\x00" + key: 0} {
		for _, line := range []string{"SIGNALBOX_SECRET=" + content, "SIGNALBOX_SECRET_FILE=" + write(t, "key", content+"\r\n")} {
			c, _, warnings := mustLoad(t, LoadOptions{Env: []string{line}})
			if got := c.Secret.Secret.Reveal(); got != content || len(warnings) != warned {
				t.Errorf("%q is %q with %v", content, got, warnings)
			}
		}
	}
}

func TestFilesSavedOnWindows(t *testing.T) {
	token := strings.Repeat("t", 32)
	for _, save := range []func(string) string{
		func(s string) string { return "\uFEFF" + s },
		func(s string) string { return "\xff\xfe" + strings.Join(strings.Split(s, ""), "\x00") + "\x00" },
	} {
		c, _, _ := mustLoad(t, LoadOptions{File: write(t, "box.toml", save("[agent]\r\noffline_alert_grace = '1d'\r\n")),
			Env: []string{"SIGNALBOX_ARCHIVE_TOKEN_FILE=" + write(t, "token", save(token+"\r\n"))}})
		if c.Agent.OfflineAlertGrace.Std() != 24*time.Hour || c.Archive.Token.Reveal() != token {
			t.Errorf("got %v and %q", c.Agent.OfflineAlertGrace, c.Archive.Token.Reveal())
		}
	}
}

func TestPatternsAreNotCutAtTheirOwnCommas(t *testing.T) {
	for _, variable := range []string{"SIGNALBOX_AGENT_REDACTION_EXTRA_KEY_PATTERNS=", "Z4J_REDACTION_EXTRA_KEY_PATTERNS="} {
		for text, want := range map[string][]string{
			`kdnr_\d{3,5}`:               {`kdnr_\d{3,5}`},
			"iban, x{2,},pin\r":          {"iban", "x{2,}", "pin"},
			`a[,(]b,(c,d),e\,f,\(,\Q,\E`: {"a[,(]b", "(c,d)", `e\,f`, `\(`, `\Q,\E`},
			`a[][:digit:],],null`:        {"a[][:digit:],]", "null"},
			`["a,b", "\\d{3,5}"]`:        {"a,b", `\d{3,5}`},
		} {
			if c, _, _ := mustLoad(t, LoadOptions{Env: []string{variable + text}}); !slices.Equal(c.Agent.RedactionExtraKeyPatterns, want) {
				t.Errorf("%q is %q", text, c.Agent.RedactionExtraKeyPatterns)
			}
		}
		for _, text := range []string{`"iban"`, `'["iban"]'`, `a,?b`, `x{,5}`, `x{3, 5}`, `(a,b`, `[a-z]+_id`, `["\d"]`, `["\ud800"]`, "iban # bank"} {
			if got := problems(t, LoadOptions{Env: []string{variable + text}}); len(got) != 1 || !strings.Contains(got[0], "JSON form") {
				t.Errorf("%q: got %q", text, got)
			}
		}
		if _, _, warnings := mustLoad(t, LoadOptions{Env: []string{variable + `["\bpin"]`}}); !strings.Contains(fmt.Sprint(warnings), "backspace") {
			t.Errorf(`\b in JSON: got %v`, warnings)
		}
	}
}

func TestATokenThatAPeerCanPresentIsNotRefused(t *testing.T) {
	token := strings.Repeat("hush", 8)
	for line, warned := range map[string]int{
		`SIGNALBOX_METRICS_AUTH_TOKEN="` + token + `"`:      0,
		`SIGNALBOX_ARCHIVE_TOKEN='` + token + `'`:           0,
		`SIGNALBOX_ARCHIVE_PREVIOUS_TOKENS="` + token + `"`: 0,
		`SIGNALBOX_METRICS_AUTH_TOKEN='` + token:            1,
		`SIGNALBOX_ARCHIVE_TOKEN=` + token + " # 2":         1,
	} {
		if _, _, warnings := mustLoad(t, LoadOptions{Env: []string{line}}); len(warnings) != warned || strings.Contains(fmt.Sprint(warnings), "hush") {
			t.Errorf("%q: got %v", line, warnings)
		}
	}
}

// The socket is gone whenever the server is down, so only its directory can vouch for the name.
func TestASocketInADirectoryWithAnOddNameStaysInUse(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, dir := range []string{"~/box", "disk # 2", "'90s"} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		if c, _, _ := mustLoad(t, LoadOptions{Env: []string{"SIGNALBOX_SERVER_ADMIN_SOCKET=" + dir + "/s"}}); c.AdminSocketPath() != dir+"/s" {
			t.Errorf("the socket is %q", c.AdminSocketPath())
		}
	}
	for _, path := range []string{"~/new", "disk # 2/new\r", "disk # 3/new"} {
		if got := problems(t, LoadOptions{Env: []string{"SIGNALBOX_DATA_DIR=" + path}}); len(got) != 1 {
			t.Errorf("%q: got %q", path, got)
		}
	}
}

func TestCredentialsAndGroupsWithLeftoversAreReported(t *testing.T) {
	hush := strings.Repeat("hush", 8)
	for _, key := range []string{"offsite.access_key_id", "offsite.secret_access_key", "oidc.client_secret", "proxy_auth.shared_secret",
		"oidc.allowed_groups", "proxy_auth.allowed_groups"} {
		values := []string{`"` + hush + `"`, "AWS_SECRET_ACCESS_KEY=" + hush, "${" + hush + "}"}
		if strings.HasSuffix(key, "groups") {
			values = []string{`"ops,dev"`, "ops # on call"}
		}
		for _, value := range values {
			l := newLoader([]string{"SIGNALBOX_" + strings.ToUpper(strings.ReplaceAll(key, ".", "_")) + "=" + value})
			l.applyEnv(nil)
			l.checkLeftovers()
			got := fmt.Sprint(l.warnings)
			if len(l.problems) > 0 || !strings.Contains(got, key) || strings.Contains(got, "hush") {
				t.Errorf("%s=%s: problems %v, warnings %s", key, value, l.problems, got)
			}
		}
	}
}

func TestADroppedPreviousSecretIsReported(t *testing.T) {
	first, second := strings.Repeat("hush", 8), strings.Repeat("mute", 8)
	for list, warnings := range map[string]int{second: 1, second + "," + first: 0} {
		l := newLoader([]string{"SIGNALBOX_PREVIOUS_SECRETS=" + first})
		l.applyEnv(nil)
		l.applyFlags(map[string]string{"secret.previous_secrets_file": write(t, "previous.keys", list)})
		if len(l.warnings) != warnings || strings.Contains(fmt.Sprint(l.warnings), "hush") {
			t.Errorf("want %d warnings without a secret, got %v", warnings, l.warnings)
		}
	}
}
