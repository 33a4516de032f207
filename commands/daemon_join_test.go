package commands

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/iotest"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// forwardPort passes connections on from an address that the server's certificate lacks, as a router does.
func forwardPort(t *testing.T, to string) string {
	l, err := net.Listen("tcp", "127.0.0.2:0")
	testkit.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	go func() {
		for in, err := l.Accept(); err == nil; in, err = l.Accept() {
			out, err := net.Dial("tcp", to)
			if err != nil {
				in.Close()
				continue
			}
			go func() { _, _ = io.Copy(in, out); in.Close() }()
			go func() { _, _ = io.Copy(out, in); out.Close() }()
		}
	}()
	return l.Addr().String()
}

func TestJoinIsRepeatedUntilItWorks(t *testing.T) {
	needs.Linux(t)
	t.Parallel()
	s := appliancetest.Start(t, appliancetest.WithConfig(func(c *config.Config) { c.Server.TLSMode = config.TLSInternal }))
	h := newClientHome(t, "transmission 4.0.6", clienttest.Options{})
	var inv shape.DaemonInvitation
	s.Do("POST", "/daemon-invitations", shape.NewDaemonInvitation{Name: "box", Address: forwardPort(t, strings.TrimPrefix(s.URL(), "https://"))},
		http.StatusCreated, &inv)
	token, err := os.ReadFile(filepath.Join(s.Config.DataDir, "daemon.token"))
	testkit.NoError(t, err)
	// The settings name the mock, so the usual ports of this machine are never tried.
	testkit.NoError(t, os.Mkdir(h.dir+"/transmission", 0o700))
	h.write("transmission/settings.json", `{"rpc-port": `+h.program.URL[strings.LastIndexByte(h.program.URL, ':')+1:]+`}`)
	join := func(typed string, code int, pattern string, args ...string) {
		t.Helper()
		var said bytes.Buffer
		stdio := cli.Stdio{In: iotest.OneByteReader(strings.NewReader(typed)), Out: &said, Err: &said, InIsTerminal: typed != "",
			Env: []string{"XDG_CONFIG_HOME=" + h.dir}}
		got := execute(t.Context(), cli.NewOptions(stdio, cli.Assets{}),
			append([]string{"daemon", "join", inv.Link + ".", "--config", h.config, "--listen", "off", "--start", "no"}, args...))
		if got != code || !regexp.MustCompile("(?s)"+pattern).Match(said.Bytes()) || bytes.Contains(said.Bytes(), bytes.TrimSpace(token)) {
			t.Fatalf("%q %v: exit code %d, want %d and %q:\n%s", typed, args, got, code, pattern, &said)
		}
	}
	login := "\n" + h.program.Username + "\n" + h.program.Password + "\n"
	join("", cli.ExitUsage, "--name: this link is for box", "--name", "other")
	h.nothingWritten()
	join("", cli.ExitUsage, "handed over the token.*needs --client-user")
	join("", cli.ExitNotFound, "expired or was already used.*daemons invite", "--config", h.dir+"/second.toml")
	s.Do("POST", "/daemon-invitations", shape.NewDaemonInvitation{Name: "box"}, http.StatusCreated, nil) // from here on the link is void
	join("/nowhere\n"+h.program.URL+"\nme\nwrong\n", cli.ExitAuth, "neither an existing directory.*repeat this command.*refuses these credentials")
	join(login, cli.ExitFailed, "WRONG +shared", "--shared", "nas="+h.dir)
	join(login, cli.ExitOK, "found Transmission.*content root my-torrents.*ok +control.*daemon run --config.*has been created", "--if-missing")
	join("", cli.ExitOK, "nothing was changed.*--start ignored", "--if-missing", "--start", "foreground")
	first := h.load()
	join("", cli.ExitOK, `kept as it is.*"client_id":"`+first.ClientID, "--json")
	join("", cli.ExitConflict, "belongs to daemon box", "--name", "other")
	if left, _ := filepath.Glob(h.dir + "/*.joining"); first.TLS.ServerName != "localhost" || len(left) > 0 {
		t.Errorf("server name %q, left behind %v", first.TLS.ServerName, left)
	}

	h.config = h.dir + "/plain.toml"
	s.Do("POST", "/daemon-invitations", nil, http.StatusCreated, &inv)
	join(t.TempDir()+"\n", cli.ExitOK, "ok +content root content", "--name", "nas")
	if c := h.load(); c.Backend.IsClient() || c.Name != "nas" || c.TLS.ServerName != "" {
		t.Errorf("a plain directory: %+v", c)
	}

	// The server is lost, and a new one has another address and another CA.
	fresh := appliancetest.Start(t, appliancetest.WithConfig(func(c *config.Config) { c.Server.TLSMode = config.TLSInternal }))
	address := strings.TrimPrefix(fresh.URL(), "https://")
	fresh.Do("POST", "/daemon-invitations", shape.NewDaemonInvitation{Name: "nas", Address: address}, http.StatusCreated, &inv)
	control := "wss://" + address + "/daemon/v2"
	join("", cli.ExitConflict, `set control = "`+control)
	text, err := os.ReadFile(h.config)
	testkit.NoError(t, err)
	testkit.NoError(t, os.WriteFile(h.config, bytes.Replace(text, []byte(h.load().Control), []byte(control), 1), 0o600))
	join("", cli.ExitOK, "new certificate authority.*ok +control")
}
