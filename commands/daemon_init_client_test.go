package commands

import (
	"bytes"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"testing/iotest"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	torrents "signalbox/appliance/archive/backend/client"
	"signalbox/appliance/daemonconfig"
	"signalbox/commands/cli"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// clientHome is a machine on which a torrent client runs in a container.
type clientHome struct {
	t                    *testing.T
	dir, config, content string
	program              *clienttest.Program
}

func newClientHome(t *testing.T, version string, o clienttest.Options) *clientHome {
	needs.Linux(t)
	h := &clientHome{t: t, dir: appliancetest.ShortDir(t)}
	h.config, h.content = filepath.Join(h.dir, "box.toml"), filepath.Join(h.dir, "My Torrents")
	if err := os.Mkdir(h.content, 0o755); err != nil {
		t.Fatal(err)
	}
	if o.Downloads = h.content; o.Container.Client != "" {
		o.Container.Local = h.content
	}
	h.program = clienttest.Mock(t, version, o)
	h.write("daemon.token", strings.Repeat("t", 40))
	return h
}

func (h *clientHome) write(name, text string) string {
	path := filepath.Join(h.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		h.t.Fatal(err)
	}
	return path
}

// daemon runs a subcommand, on a terminal if something is typed, and checks its exit code and what it says.
func (h *clientHome) daemon(typed []string, args []string, code int, patterns ...string) {
	h.t.Helper()
	var said bytes.Buffer
	stdio := cli.Stdio{In: iotest.OneByteReader(strings.NewReader(strings.Join(typed, "\n") + "\n")), Out: &said, Err: &said, InIsTerminal: typed != nil}
	if got := execute(h.t.Context(), cli.NewOptions(stdio, cli.Assets{}), append([]string{"daemon", "--config", h.config}, args...)); got != code {
		h.t.Fatalf("%v: exit code %d, want %d:\n%s", args, got, code, &said)
	}
	for _, p := range patterns {
		if !regexp.MustCompile(p).Match(said.Bytes()) {
			h.t.Errorf("%v does not say %q:\n%s", args, p, &said)
		}
	}
	if strings.Contains(said.String(), h.program.Password) {
		h.t.Errorf("%v shows the password", args)
	}
}

func (h *clientHome) init(more ...string) []string {
	return append([]string{"init", "--" + h.program.Kind, h.program.URL, "--control", h.control(), "--listen", "off"}, more...)
}

// control is an address of the test's own at which no control answers.
func (h *clientHome) control() string {
	address, _, _ := strings.Cut(strings.TrimPrefix(h.program.URL, "http://"), "/")
	return "ws://" + address + "/daemon/v2"
}

func (h *clientHome) nothingWritten() {
	h.t.Helper()
	left, _ := filepath.Glob(filepath.Join(h.dir, "box*"))
	if inside, _ := os.ReadDir(h.content); len(left)+len(inside) > 0 {
		h.t.Errorf("left behind: %v %v", left, inside)
	}
}

func (h *clientHome) load() *daemonconfig.Config {
	h.t.Helper()
	c, err := daemonconfig.Load(h.config)
	if err != nil {
		h.t.Fatal(err)
	}
	return c
}

var inContainer = torrents.Mapping{Client: "/container-downloads"}

func TestDaemonInitAsksForWhatIsMissing(t *testing.T) {
	t.Parallel()
	h := newClientHome(t, "qbittorrent 5.1.0", clienttest.Options{Container: inContainer, Incomplete: "/container-incomplete", AutoManage: true})
	p, args := h.program, []string{"init", "--qbittorrent", h.program.URL, "--listen", "off"}
	h.daemon([]string{h.control(), p.Username, "not the password"}, args, cli.ExitAuth, "refuses these credentials")
	h.daemon([]string{h.control(), p.Username}, args, cli.ExitFailed, "no answer")
	h.nothingWritten()

	h.daemon([]string{h.control(), p.Username, p.Password, "relative", t.TempDir(), h.content, ""}, args, cli.ExitOK, `found qBittorrent v?5\.1\.0`,
		"not the absolute path", "does not see the file at its path /container-downloads", `\[my-torrents\]`, "warning: client incomplete folder",
		"warning: client automatic management")
	c := h.load()
	if !reflect.DeepEqual(c.Backend.Paths, []daemonconfig.PathMap{{Client: inContainer.Client, Local: h.content}}) ||
		c.Roots[0] != (daemonconfig.Root{ID: "my-torrents", Kind: daemonconfig.Content, Path: h.content,
			StateDir: filepath.Join(filepath.Dir(h.content), ".archive-control-My Torrents")}) {
		t.Errorf("%+v", c)
	}
	text, _ := os.ReadFile(h.config)
	if st, err := os.Stat(c.Backend.PasswordFile); err != nil || st.Mode() != 0o600 || bytes.Contains(text, []byte(p.Password)) {
		t.Errorf("the password's file: %v, %v\n%s", st, err, text)
	}
	h.daemon([]string{h.control()}, args, cli.ExitConflict, "exists and was left as it is")

	// Only control is wrong.
	h.daemon(nil, []string{"check"}, cli.ExitFailed, "ok +client password", "ok +client version", "ok +client path map",
		"warning +client incomplete folder",
		"warning +client automatic management", "1 finding to fix")
	h.write("box.toml", strings.Replace(string(text), inContainer.Client, "/elsewhere", 1))
	h.daemon(nil, []string{"check"}, cli.ExitFailed, "WRONG +client path map")
	h.write("box.password", "not the password\n")
	h.daemon(nil, []string{"check"}, cli.ExitFailed, "WRONG +client password")
	h.daemon(nil, []string{"check", "--offline"}, cli.ExitOK)
	if err := os.Chmod(c.Backend.PasswordFile, 0o644); err != nil {
		t.Fatal(err)
	}
	h.daemon(nil, []string{"check", "--offline"}, cli.ExitFailed, "WRONG +client password .*make it 0600")
}

func TestDaemonInitInAScript(t *testing.T) {
	t.Parallel()
	h := newClientHome(t, "transmission 4.1.4", clienttest.Options{Container: inContainer})
	signed := func(more ...string) []string {
		return h.init(append([]string{"--client-user", h.program.Username, "--client-password-file", h.write("password", h.program.Password+"\r\n")}, more...)...)
	}
	h.daemon(nil, h.init(), cli.ExitUsage, "needs --client-user and --client-password-file")
	h.daemon(nil, []string{"init", "--transmission", "http://me:" + h.program.Password + "@127.0.0.1:1"}, cli.ExitUsage,
		"--transmission: must not hold a user")
	h.daemon(nil, []string{"init", "--path-map", "/a=/b"}, cli.ExitUsage, "name it with --qbittorrent or --transmission")
	h.daemon(nil, signed("--path-map", h.content), cli.ExitUsage, "must be CLIENT=LOCAL")
	h.daemon(nil, signed(), cli.ExitUsage, "it has /container-downloads", "--content PATH")
	h.daemon(nil, signed("--path-map", inContainer.Client+"="+t.TempDir()), cli.ExitFailed, "client path map", "nothing was written")
	h.daemon(nil, []string{"init", "--qbittorrent", h.program.URL, "--control", h.control(), "--listen", "off"}, cli.ExitUnreachable,
		"hint: --qbittorrent takes the address")
	h.nothingWritten()
	h.daemon(nil, signed("--content", "films="+h.content, "--torrents-dir", h.program.TorrentsDir), cli.ExitOK,
		"its /container-downloads is .*My Torrents here")
	h.daemon(nil, []string{"check"}, cli.ExitFailed, "ok +client path map", "ok +client torrent files", "1 finding to fix")

	// A root that is in use keeps its files.
	h = newClientHome(t, "qbittorrent 5.3.0", clienttest.Options{})
	if err := os.Mkdir(filepath.Join(h.content, ".archive-control"), 0o700); err != nil {
		t.Fatal(err)
	}
	h.daemon(nil, h.init("--client-api-key-file", h.write("key", clienttest.APIKey+"\n")), cli.ExitOK, "warning: .*exclude_patterns")
	h.daemon(nil, []string{"check", "--offline"}, cli.ExitOK, "warning +content root .*exclude_patterns")

	// Without a container nothing need be said.
	h = newClientHome(t, "qbittorrent 5.3.0", clienttest.Options{})
	h.daemon(nil, h.init("--client-api-key-file", h.write("key", clienttest.APIKey+"\n")), cli.ExitOK, "content root my-torrents is")
	if c := h.load(); len(c.Backend.Paths) > 0 || c.Roots[0].Path != h.content {
		t.Errorf("%+v", c)
	}
}
