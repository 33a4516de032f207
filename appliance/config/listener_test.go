package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// startWith loads and remembers as a start does. Each word is a flag of [server], except "file", "rehearse" and variables.
func startWith(t *testing.T, dir, words string) (*Config, *Origins) {
	t.Helper()
	opts := LoadOptions{Flags: map[string]string{"data_dir": dir}}
	for word := range strings.FieldsSeq(words) {
		switch name, value, _ := strings.Cut(word, "="); {
		case name == "file":
			opts.File = write(t, "signalbox.toml", "")
		case name == "rehearse":
			opts.Rehearsal = true
		case name == strings.ToUpper(name):
			opts.Env = append(opts.Env, "SIGNALBOX_SERVER_"+word)
		default:
			opts.Flags["server."+name] = value
		}
	}
	c, origins, _ := mustLoad(t, opts)
	if err := RememberListener(c, origins); err != nil {
		t.Fatal(err)
	}
	return c, origins
}

func TestTheListenerIsRemembered(t *testing.T) {
	const open, closed = "listen=:7701 tls=internal", "map[]"
	const opened = "map[server.listen::7701 server.tls:internal]"
	here, _ := os.Getwd()
	for starts, want := range map[string]string{
		open + " |":                             opened,
		open + " | |":                           opened,
		open + " | listen=:7702 |":              "map[server.listen::7702 server.tls:internal]",
		open + " | LISTEN=:7702":                "map[server.listen::7702 server.tls:internal]",
		open + " | listen=127.0.0.1:1 |":        opened,
		open + " | tls=":                        closed,
		open + " | tls= |":                      opened,
		open + " | behind_proxy=true":           "map[server.behind_proxy:true]",
		open + " | acme_hosts=a.example":        `map[server.acme_hosts:["a.example"] server.listen::7701]`,
		open + " | LISTEN=:7702 TLS=internal |": closed,
		open + " | rehearse":                    "map[backup.every:0s server.listen:127.0.0.1:0]",
		open + " rehearse |":                    closed,
		open + " file | file":                   opened,
		open + " file |":                        closed,
		"tls=internal |":                        closed,
		"LISTEN=:7701 TLS=internal |":           closed,
		"listen=:7701 behind_proxy=true |":      closed,
		"listen=:7701 TLS=internal |":           closed,

		open + " behind_proxy=true trusted_proxies=10.0.0.1 public_url=http://a.example |": opened,
		open + " public_url=https://a.example api_ip_allowlist=10.0.0.0/8 |": `map[server.api_ip_allowlist:["10.0.0.0/8"] server.listen::7701 ` +
			`server.public_url:https://a.example server.tls:internal]`,
		"listen=:7701 tls_cert_file=c tls_key_file=k |": "map[server.listen::7701 server.tls_cert_file:" + here + "/c server.tls_key_file:" + here + "/k]",
	} {
		dir := t.TempDir()
		var c *Config
		for words := range strings.SplitSeq(starts, "|") {
			c, _ = startWith(t, dir, words)
		}
		settings := Export(c)
		if delete(settings, "data_dir"); fmt.Sprint(settings) != want {
			t.Errorf("%s: %v, want %s", starts, settings, want)
		}
	}
}

func TestARememberedListenerIsNamed(t *testing.T) {
	dir := t.TempDir()
	startWith(t, dir, "listen=:7701 tls=internal")
	if got := fmt.Sprint(Recalled(startWith(t, dir, "listen=:7702"))); got != `[server.tls = "internal"]` {
		t.Error(got)
	}
	if err := os.WriteFile(filepath.Join(dir, ListenerFile), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(problems(t, LoadOptions{Flags: map[string]string{"data_dir": dir}})); !strings.Contains(got, "listener.json: cannot be read") {
		t.Error(got)
	}
}
