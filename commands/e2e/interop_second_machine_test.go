//go:build interop

package e2e

import (
	"context"
	"html"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
)

// TestInteropLetOtherMachinesIn begins with a plain serve, a daemon and a runner on one machine, and then pastes what the console
// prints to add a second one.
func TestInteropLetOtherMachinesIn(t *testing.T) {
	needNetworks(t)
	t.Parallel()
	const oldAddress, deskAddress = "http://127.0.0.1:7700", "10.77.0.1"
	lan := newNetwork(t, weather{}, 1)
	desk, nas := newLANMachine(lan, "desk", deskAddress), newLANMachine(lan, "nas", "10.77.0.2")
	console := pastedConsole{t, desk.client(), oldAddress + "/console"}
	joinLine := func(page copyBlocks) string {
		return "mkdir files\n" + page.with("signalbox daemon join") + " --content ~/files --start foreground"
	}
	answers := func(agent string, total int) {
		t.Helper()
		desk.run("signalbox rooms say plaza '@" + agent + " hi'")
		testkit.Eventually(t, "the answer of "+agent, func() bool {
			return strings.Count(desk.run("signalbox rooms tail plaza --follow=false"), "Hello") == total
		})
	}

	stopServer := desk.start("signalbox serve", `"ready"`)
	_, code, _ := strings.Cut(strings.TrimSpace(desk.run("signalbox console link")), "#")
	console.post("/in/link", url.Values{"code": {code}})
	desk.start(joinLine(console.submit("/connect/daemon", "name", "desk")), `"connected"`)
	desk.start(console.submit("/room-agents/new", "name", "near", "room", "plaza", "open", "on").with("echo Hello"), "listening")
	answers("near", 1)

	flags := console.submit("/connect/daemon", "name", "nas").with("--server-tls")
	stopServer()
	desk.start("signalbox serve "+flags, `"ready"`)

	// The browser is still signed in at the old address. The name in the link does not resolve on the second machine.
	nas.start(joinLine(console.submit("/connect/daemon", "name", "nas")), `"connected"`)
	answers("near", 2)
	desk.run("echo beach > files/photo; touch -d '1 hour ago' files/photo")
	testkit.Eventually(t, "both daemons are online", func() bool { return strings.Count(desk.run("signalbox daemons list"), " online ") == 2 })
	desk.run("signalbox policies create two --from desk --all --keep-free 1KiB --enable --yes")
	testkit.Eventually(t, "the copy", func() bool {
		copied, _ := os.ReadFile(nas.home + "/files/photo")
		return string(copied) == "beach\n"
	})

	far := console.submit("/room-agents/new", "name", "far", "room", "plaza", "open", "on", "address", "https://"+deskAddress+":7700")
	nas.run(far.with("NODE_EXTRA_CA_CERTS"))
	nas.start(far.with("echo Hello"), "listening")
	answers("far", 3)

	for _, host := range []string{deskAddress + ":7700", "127.0.0.1:7700"} {
		for _, path := range []string{"/console/in", "/api/v1/projects", "/daemon/v2", "/healthz"} {
			request := testkit.Must(http.NewRequestWithContext(t.Context(), "GET", "http://"+deskAddress+":7700"+path, nil))
			request.Host = host
			response, err := nas.client().Do(request)
			testkit.NoError(t, err)
			if body := readBody(t, response); response.StatusCode != http.StatusForbidden || !strings.Contains(body, "write https://") {
				t.Errorf("plain HTTP from the network to %s%s: %s %s", host, path, response.Status, body)
			}
		}
	}
}

// lanMachine has its own network, host name and home directory.
type lanMachine struct {
	t          *testing.T
	host       *host
	name, home string
}

func newLANMachine(lan *network, name, address string) lanMachine {
	h := lan.add(name, address, buildBinary(lan.t))
	// Without a default route, looking up a name fails at once.
	lan.run("-n", h.name, "route", "del", "default")
	lan.run("-n", h.name, "route", "add", "10.77.0.0/24", "dev", h.device)
	return lanMachine{lan.t, h, name, appliancetest.ShortDir(lan.t)}
}

func (m lanMachine) shell(script string) *exec.Cmd {
	cmd := exec.Command(m.host.n.ip, "netns", "exec", m.host.name, "sh", "-ec", "hostname "+m.name+"\n"+script)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWUTS}
	cmd.Dir = m.home
	cmd.Env = []string{"HOME=" + m.home, "PATH=" + filepath.Dir(buildBinary(m.t)) + ":" + os.Getenv("PATH")}
	return cmd
}

// run returns the standard output of a script that must succeed.
func (m lanMachine) run(script string) string {
	m.t.Helper()
	var errors strings.Builder
	cmd := m.shell(script)
	cmd.Stderr = &errors
	out, err := cmd.Output()
	if err != nil {
		m.t.Fatalf("%s$ %s: %v\n%s%s", m.name, script, err, out, &errors)
	}
	return string(out)
}

// start runs a script whose last command keeps running, and returns when that has printed the text.
func (m lanMachine) start(script, text string) (stop func()) {
	m.t.Helper()
	log := testkit.Must(os.CreateTemp(m.home, "output"))
	defer log.Close()
	printed := func() string { return string(testkit.Must(os.ReadFile(log.Name()))) }
	last := strings.LastIndex("\n"+script, "\nsignalbox ")
	cmd := m.shell(script[:last] + "exec " + script[last:])
	cmd.Stdout, cmd.Stderr = log, log
	testkit.NoError(m.t, cmd.Start())
	stop = func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
	}
	m.t.Cleanup(func() {
		stop()
		if m.t.Failed() {
			m.t.Logf("%s$ %s\n%s", m.name, script, printed())
		}
	})
	testkit.Eventually(m.t, m.name+" prints "+text, func() bool { return strings.Contains(printed(), text) })
	return stop
}

// client is a browser on the machine.
func (m lanMachine) client() *http.Client {
	dial := func(_ context.Context, _, address string) (net.Conn, error) { return m.host.dial(address) }
	return &http.Client{
		Jar:       testkit.Must(cookiejar.New(nil)),
		Timeout:   2 * time.Minute,
		Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true},
	}
}

// pastedConsole fills in the console's forms, and returns what the next page offers to copy.
type pastedConsole struct {
	t      *testing.T
	client *http.Client
	base   string
}

var (
	presetInput = regexp.MustCompile(`<input [^>]*name="(request_id|address)"[^>]* value="([^"]*)"`)
	copyBlock   = regexp.MustCompile(`(?s)<pre[^>]*>(.*?)</pre>`)
)

// submit keeps the address that the form suggests, unless the pairs of name and value have one.
func (c pastedConsole) submit(path string, pairs ...string) copyBlocks {
	c.t.Helper()
	form := url.Values{}
	for _, input := range presetInput.FindAllStringSubmatch(c.page(c.client.Get(c.base+path)), -1) {
		form.Set(input[1], html.UnescapeString(input[2]))
	}
	for i := 0; i < len(pairs); i += 2 {
		form.Set(pairs[i], pairs[i+1])
	}
	return copyBlocks{c.t, c.post(path, form)}
}

func (c pastedConsole) post(path string, form url.Values) string {
	c.t.Helper()
	return c.page(c.client.PostForm(c.base+path, form))
}

func (c pastedConsole) page(response *http.Response, err error) string {
	c.t.Helper()
	testkit.NoError(c.t, err)
	body := readBody(c.t, response)
	if response.StatusCode != http.StatusOK {
		c.t.Fatalf("%s: %s\n%s", response.Request.URL, response.Status, body)
	}
	return body
}

func readBody(t *testing.T, response *http.Response) string {
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	testkit.NoError(t, err)
	return string(body)
}

type copyBlocks struct {
	t    *testing.T
	page string
}

// with returns the first block that has the text.
func (b copyBlocks) with(text string) string {
	b.t.Helper()
	for _, block := range copyBlock.FindAllStringSubmatch(b.page, -1) {
		if lines := html.UnescapeString(block[1]); strings.Contains(lines, text) {
			return lines
		}
	}
	b.t.Fatalf("nothing to copy has %q:\n%s", text, b.page)
	return ""
}
