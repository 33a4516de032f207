package commands

import (
	"bytes"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/commands/cli"
)

// typist runs command lines in which DIR stands for a directory of files.
type typist struct {
	t   *testing.T
	dir string
	env []string
}

func (p typist) save(name, content string) {
	p.t.Helper()
	if err := os.WriteFile(filepath.Join(p.dir, name), []byte(content), 0o600); err != nil {
		p.t.Fatal(err)
	}
}

// run expects the exit code and every one of the texts in the output, and returns stdout.
func (p typist) run(line, stdin string, code int, texts ...string) string {
	p.t.Helper()
	var out, talk bytes.Buffer
	args := strings.Fields(strings.ReplaceAll(line, "DIR", p.dir))
	if got := Execute(p.t.Context(), args, cli.Stdio{In: strings.NewReader(stdin), Out: &out, Err: &talk, Env: p.env}, cli.Assets{}); got != code {
		p.t.Errorf("%q: exit code %d, want %d: %s", line, got, code, &talk)
	}
	for _, text := range texts {
		if !strings.Contains(out.String()+talk.String(), text) {
			p.t.Errorf("%q: want %q in: %s%s", line, text, &out, &talk)
		}
	}
	return out.String()
}

func TestWhatIsTypedAndPipedArrivesOrIsRefused(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	data := appliancetest.ShortDir(t)
	url := serveForTest(t, data)
	p := typist{t, appliancetest.ShortDir(t), []string{"SIGNALBOX_DATA_DIR=" + data}}
	p.run("config check", "", cli.ExitOK)
	p.run("tasks list --since 2020-06-01T08:00+02 --until 1h", "", cli.ExitOK)
	p.run("rooms create \uFEFFplaza --description \uFEFFhere --json", "", cli.ExitOK, `"plaza"`, `"here"`)
	for _, saved := range []string{"\uFEFFgrün\r\nx", "\xff\xfeg\x00r\x00\xfc\x00n\x00\r\x00\n\x00x\x00"} {
		p.save("text", saved)
		p.run("rooms say plaza - --json", saved, cli.ExitOK, `"grün\nx"`)
		p.run("rooms update plaza --instructions @DIR/text --json", "", cli.ExitOK, `"grün\nx"`)
	}
	const latin = "gr\xfcn-and-long-enough"
	p.save("text", latin)
	for _, line := range []string{"rooms say plaza -", "rooms chat plaza", "rooms say plaza " + latin, "rooms create " + latin,
		"rooms update plaza --instructions @DIR/text", "rooms roles define plaza r --instructions @DIR/text",
		"people create a@example.com --password", "people create a@example.com --name " + latin, "apikeys create k --scope " + latin,
		"notifications channels create c --kind webhook --url-file -",
		"schedules create s --args " + latin, "roomagents policy bot --file -", "status --api-key-file DIR/text --server " + url} {
		p.run(line, latin, cli.ExitUsage, "must be valid UTF-8 text: at line 1, column 3 it has another encoding")
	}

	p.run("people create a@example.com --password", "\uFEFFPaßwort geheim 1\r\n", cli.ExitOK)
	req, _ := http.NewRequest("POST", url+"/gateway/auth/login", strings.NewReader(`{"email":"a@example.com","password":"Paßwort geheim 1"}`))
	req.Header.Set("Content-Type", "application/json")
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	if resp.Body.Close(); resp.StatusCode != http.StatusOK {
		t.Errorf("signing in: %s", resp.Status)
	}

	p.run("roomagents register bot", "", cli.ExitOK)
	for _, ways := range [][2]string{{"--owner-only", "--open"}, {"--open", "--owner-only"}} {
		printed := p.run("roomagents policy bot --json "+ways[0], "", cli.ExitOK)
		_, inner, _ := strings.Cut(strings.TrimSuffix(printed, "}\n"), `"policy":`)
		for _, file := range []string{printed, "\uFEFF" + inner} {
			p.run("roomagents policy bot "+ways[1], "", cli.ExitOK)
			p.run("roomagents policy bot --json --file -", file, cli.ExitOK, printed)
		}
	}
	p.run("roomagents policy bot --file -", "{\n\"rules\": [],}", cli.ExitUsage, "is not JSON: line 2, column 13: trailing comma")
}

func TestPathsAndVariablesWrittenForAShellAreRefused(t *testing.T) {
	t.Parallel()
	dir := appliancetest.ShortDir(t)
	for _, c := range []struct{ env, line, want string }{
		{"", "status --data-dir=~/box", "--data-dir: has a ~"},
		{"", "backup ~/box.db", "FILE: has a ~"},
		{"", "roomagents register bot --write --dir=~", "--dir: has a ~"},
		{"", "daemon init --config DIR/d.toml --control ws://127.0.0.1:1 --receive in=~/in", "path of in: has a ~"},
		{"SIGNALBOX_DATA_DIR=" + dir + "\r", "restore DIR/box.db --yes", "SIGNALBOX_DATA_DIR: has a carriage return"},
		{`SIGNALBOX_SERVER="http://127.0.0.1:1"`, "status", "SIGNALBOX_SERVER: has a quotation mark"},
		{`SIGNALBOX_API_KEY="key"`, "status --server http://127.0.0.1:1", "SIGNALBOX_API_KEY: has a quotation mark"},
		{"SIGNALBOX_PROJECT=shop\r", "tasks list --data-dir DIR", "SIGNALBOX_PROJECT: has a carriage return"},
		{"SIGNALBOX_DAEMON_CONFIG=d.toml ", "daemon init", "SIGNALBOX_DAEMON_CONFIG: has white space"},
	} {
		if runtime.GOOS == "linux" || !strings.HasPrefix(c.line, "daemon ") {
			typist{t, dir, []string{c.env}}.run(c.line, "", cli.ExitUsage, c.want)
		}
	}
}

// Cobra runs only the nearest of these hooks.
func TestNoCommandReplacesTheCheckOfItsArguments(t *testing.T) {
	t.Parallel()
	walk(newRootCommand(cli.NewOptions(cli.Stdio{}, cli.Assets{})), func(cmd *cobra.Command) {
		if cmd.HasParent() && (cmd.PersistentPreRunE != nil || cmd.PersistentPreRun != nil) {
			t.Errorf("%s has a persistent hook of its own", cmd.CommandPath())
		}
	})
}

func TestConfigCheckFindsWhatServeRefuses(t *testing.T) {
	t.Parallel()
	dir := appliancetest.ShortDir(t)
	p := typist{t, dir, []string{"SIGNALBOX_DATA_DIR=" + dir + "/new", "SIGNALBOX_LISTEN=127.0.0.1:0"}}
	p.run("config check", "", cli.ExitOK)
	p.save("text", "hello")
	p.save("secret.key", "short")
	p.save("daemon.token", "")
	p.save("junk.pem", "-----BEGIN CERTIFICATE-----\nAA==\n-----END CERTIFICATE-----\n-----BEGIN PRIVATE KEY-----\nAA==\n-----END PRIVATE KEY-----\n")
	for flags, want := range map[string][]string{
		"--server-tls-cert-file DIR/a --server-tls-key-file DIR/b --log-level loud": {"server.tls_cert_file: open", "server.tls_key_file: open", "log.level"},
		"--server-tls-cert-file DIR/text --server-tls-key-file DIR/text":            {"no certificate in PEM form", "no private key in PEM form"},
		"--server-tls-cert-file DIR/junk.pem --server-tls-key-file DIR/junk.pem":    {"malformed certificate"},
		"--data-dir DIR/text/below":                               {"data_dir: ", "not a directory"},
		"--data-dir DIR":                                          {"secret.key: must hold at least", "daemon.token: is empty"},
		"--server-admin-socket DIR/text":                          {"is not a socket"},
		"--server-admin-socket DIR/gone/s":                        {"server.admin_socket: "},
		"--listen 127.0.0.1:7700 --metrics-listen 127.0.0.1:7700": {"metrics.listen: is taken"},
	} {
		p.run("config check "+flags, "", cli.ExitUsage, want...)
	}
	if _, err := os.Stat(dir + "/new"); err == nil {
		t.Error("the check made the data directory")
	}
}
