package e2e

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/s3/s3test"
	"signalbox/transport/sim/agentclient"
)

// production has a bucket, a receiver, a broker, a worker with a schedule, files outside its directory, and no passwords.
type production struct {
	*process
	bucket                 *s3test.Server
	worker                 mintedAgent
	kit, outside, settings string
	notified, polled, runs atomic.Int64
}

func countConnections(t *testing.T, n *atomic.Int64) string {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	s.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			n.Add(1)
		}
	}
	s.Start()
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

func startProduction(t *testing.T) *production {
	needs.Time(t)
	t.Parallel()
	p := &production{process: newProcess(t, buildBinary(t)), bucket: s3test.Mock(t), outside: appliancetest.ShortDir(t)}
	p.settings, p.env = filepath.Join(p.dir, "recovered.toml"), p.bucket.Env() // every command finds this file
	testkit.NoError(t, os.WriteFile(p.settings, fmt.Appendf(nil, `
server = {listen = %q, public_url = "http://%[1]s", admin_socket = "%[2]s/admin.sock"}
backup = {dir = "%[2]s/backups"}
agent = {disk_free_warning = 0, offline_timeout = "5m", ws_idle_timeout = "5m", command_timeout = "5m"} # the worker only listens
sign_in = {passwords = false}
proxy_auth = {user_header = "Remote-User", addresses = ["127.0.0.1/32"], shared_secret = "0123456789abcdef0123456789abcdef"}
`, p.listen, p.outside), 0o600))
	p.start()
	p.worker = p.mint("web")
	ws := appliancetest.Connect(t, p.worker.cfg)
	go func() {
		for frame, err := ws.Receive(); err == nil; frame, err = ws.Receive() {
			if frame.Type == "command" {
				p.runs.Add(1)
			}
		}
	}()
	for _, line := range []string{
		"notifications channels create ops --kind webhook --url http://" + countConnections(t, &p.notified),
		"notifications rules create held --trigger system_trouble --pattern work_held --channel ops",
		"schedules create often --task app.add --every 1s --engine celery",
		"rooms create plaza",
	} {
		p.prints("", strings.Fields(line)...)
	}
	_, _ = p.cli("brokers", "set", "--url", "redis://"+countConnections(t, &p.polled)) // it is stored although it is no Redis
	p.prints("redis", "brokers", "list")
	testkit.Eventually(t, "a run is open, which a restore would hold and report", func() bool { return p.runs.Load() > 0 })
	p.kit = p.saveKit()
	p.backUpTo(p.bucket)
	return p
}

// fails runs a command that must fail and print the text.
func (p *process) fails(text, line string) {
	p.t.Helper()
	out, err := p.withPassphrase(p.t.Context(), strings.Fields(line)...).CombinedOutput()
	if err == nil || !bytes.Contains(out, []byte(text)) {
		p.t.Fatalf("%s: %v; want %q in:\n%s", line, err, text, out)
	}
}

// signIn returns the page that a sign-in link leads to.
func (p *process) signIn(browser *http.Client) string {
	link := testkit.Must(p.withPassphrase(p.t.Context(), "console", "link").Output())
	response := testkit.Must(browser.PostForm(p.url+"/console/in/link", url.Values{"code": {strings.TrimSpace(string(link))}}))
	defer response.Body.Close()
	return string(testkit.Must(io.ReadAll(response.Body)))
}

func opens(t testing.TB, browser *http.Client, address string, status int) {
	t.Helper()
	response := testkit.Must(browser.Get(address))
	defer response.Body.Close()
	if response.StatusCode != status || strings.Contains(response.Request.URL.Path, "/console/in/") || response.Request.URL.Path == "/console/in" {
		t.Errorf("%s: %s at %s", address, response.Status, response.Request.URL)
	}
}

// isRehearsedBy uses a rehearsal as an operator would, mistakes included.
func (p *production) isRehearsedBy(r *process, browser *http.Client) {
	r.locate()
	if page := r.signIn(browser); !strings.Contains(page, "This is a rehearsal") {
		p.t.Errorf("no banner in %s", page)
	}
	for _, page := range []string{"", "system", "rooms", "daemons", "people", "p/default/schedules", "p/default/queues", "p/default/notifications"} {
		opens(p.t, browser, r.url+"/console/"+page, http.StatusOK)
	}
	for _, path := range []string{"/daemon/v2", "/api/v1/agent/commands", "/mcp", "/gateway/rooms"} {
		opens(p.t, browser, r.url+path, http.StatusServiceUnavailable)
	}
	stray := p.worker.cfg
	stray.URL = r.url
	if _, err := agentclient.DialWS(p.t.Context(), stray); err == nil {
		p.t.Error("the rehearsal accepted a worker")
	}
	r.prints("rehearsal: a read-only copy", "status")
	r.prints("rehearsal, which runs no schedules", "schedules", "explain", "often")
	r.prints("", "audit", "verify")
	for _, line := range []string{"notifications test ops", "backups create", "backups take-over --yes",
		"backup " + p.outside + "/copy.db", "recovery-kit save " + r.dir + "/kit.age", "backups replicate"} {
		r.fails("rehearsal", line)
	}
}

func TestRehearsalBesideProduction(t *testing.T) {
	p, scratch := startProduction(t), appliancetest.ShortDir(t)
	forward := httputil.NewSingleHostReverseProxy(testkit.Must(url.Parse(p.bucket.Endpoint)))
	watched := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			t.Errorf("the rehearsal sent %s %s", r.Method, r.URL)
		}
		forward.ServeHTTP(w, r)
	}))
	defer watched.Close()
	rehearse := func(args ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), p.binary, append([]string{"recover", p.kit, "--rehearse"}, args...)...)
		cmd.Env = []string{"SIGNALBOX_OFFSITE_ENDPOINT=" + watched.URL, "TMPDIR=" + scratch, "SIGNALBOX_DATA_DIR=" + p.dir, "SIGNALBOX_CONFIG=" + p.settings}
		cmd.Stdin, cmd.Stderr = strings.NewReader("a long passphrase\n"), t.Output()
		return cmd
	}
	started := func(cmd *exec.Cmd) *exec.Cmd {
		out := testkit.Must(cmd.StdoutPipe())
		testkit.NoError(t, cmd.Start())
		t.Cleanup(func() { _ = cmd.Wait() })
		_, err := bufio.NewReader(out).ReadString('\n')
		testkit.NoError(t, err)
		return cmd
	}
	browser := &http.Client{Jar: testkit.Must(cookiejar.New(nil))}
	p.signIn(browser)
	settings := testkit.Must(os.ReadFile(p.settings))

	kept := &process{t: t, binary: p.binary, dir: appliancetest.ShortDir(t), scheme: "http"}
	running := started(rehearse("--data-dir", kept.dir))
	p.isRehearsedBy(kept, browser)
	opens(t, browser, p.url+"/console/system", http.StatusOK) // still signed in
	testkit.NoError(t, running.Process.Signal(syscall.SIGINT), running.Wait())
	started(kept.withPassphrase(t.Context(), "serve"))
	p.isRehearsedBy(kept, browser)

	// The form for cron also removes what a killed rehearsal has left.
	running = started(rehearse())
	_, _ = running.Process.Kill(), running.Wait()
	out, err := rehearse("--check", "--json").Output()
	if left := testkit.Must(os.ReadDir(scratch)); err != nil || !bytes.Contains(out, []byte(`"source":"offsite"`)) || len(left) > 0 {
		t.Errorf("--check: %v, leaving %v: %s", err, left, out)
	}

	verify := p.withPassphrase(t.Context(), "backups", "verify", filepath.Base(p.bucket.Names("/backups/")[0]))
	verify.Env = append(p.bucket.Env(), "TMPDIR="+scratch)
	if out, err := verify.CombinedOutput(); err != nil {
		t.Errorf("verify by ID: %v: %s", err, out)
	}

	p.fails("a directory of its own", "recover --rehearse --replace "+p.kit)
	p.fails("in use", "serve --rehearse")
	runs := p.runs.Load()
	testkit.Eventually(t, "production's worker gets another run", func() bool { return p.runs.Load() > runs })
	older := strings.Join(p.bucket.Names("/databases/"), " ")
	p.backUpTo(p.bucket) // only an owner does
	if p.notified.Load() > 0 || !bytes.Equal(settings, testkit.Must(os.ReadFile(p.settings))) {
		t.Errorf("the receiver was called %d times, or production's settings have changed", p.notified.Load())
	}

	for _, name := range p.bucket.Names("/databases/") {
		if !strings.Contains(older, name) {
			p.bucket.Put(name, []byte("rubbish"))
		}
	}
	out, err = rehearse("--check", "--json").Output()
	if err == nil || !bytes.Contains(out, []byte("a newer copy is unusable")) {
		t.Errorf("--check with a damaged backup: %v: %s", err, out)
	}

	// A real recovery spares a server that responds. Otherwise it says what it will do, and so does the server that it replaces.
	successor := newProcess(t, p.binary)
	successor.fails("responds right now; nothing was changed", "recover --yes "+p.kit)
	successor.fails("After this recovery it will stop", "recover --take-over "+p.kit)
	p.kill(0)
	successor.prints("ago and may still be running", "recover", p.kit, "--yes")
	p.start()
	p.prints("It does not run here. Another server has taken over", "schedules", "explain", "often")
}

// Production is down, so its port and socket are free, and every request to its peers is the clone's.
func TestStagingCloneWithProductionsSettings(t *testing.T) {
	needs.WholeSuite(t)
	p := startProduction(t)
	p.stop()
	clone := newProcess(t, p.binary)
	for _, name := range []string{"signalbox.db", "secret.key", "daemon.token", "offsite.key", "offsite.json", "recovered.toml"} {
		testkit.NoError(t, os.WriteFile(filepath.Join(clone.dir, name), testkit.Must(os.ReadFile(filepath.Join(p.dir, name))), 0o600))
	}
	testkit.NoError(t, os.Symlink(p.outside+"/backups", clone.dir+"/backups"))
	clone.fails("is a link", "serve --rehearse")
	testkit.NoError(t, os.Remove(clone.dir+"/backups"))

	var requests atomic.Int64
	p.bucket.Intercept(func(http.ResponseWriter, *http.Request) bool { requests.Add(1); return false })
	world := func() string {
		state := fmt.Sprintln(requests.Load(), p.notified.Load(), p.polled.Load())
		for _, dir := range []string{p.outside, p.dir} {
			testkit.NoError(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
				state += fmt.Sprintln(path, info.Size(), info.ModTime())
				return err
			}))
		}
		return state
	}
	before := world()
	clone.env = append(p.env, "SIGNALBOX_BACKUP_LITESTREAM_REPLICA=file://"+p.outside+"/replica", "SIGNALBOX_METRICS_LISTEN="+p.listen)
	for _, clone.args = range [][]string{{"--rehearse"}, nil} {
		clone.start()
		p.isRehearsedBy(clone, &http.Client{Jar: testkit.Must(cookiejar.New(nil))})
		testkit.NoError(t, testkit.Must(net.Listen("tcp", p.listen)).Close())
		if clone.args == nil {
			clone.signal(syscall.SIGHUP)
			clone.awaitLog("configuration reloaded")
		}
		clone.stop()
	}
	if after := world(); after != before {
		t.Errorf("before:\n%safter:\n%s", before, after)
	}

	// Without the mark, the same copy reaches all of them.
	testkit.NoError(t, os.Remove(clone.dir+"/rehearsal"))
	polled := p.polled.Load()
	clone.forgetReady() // of the reload
	clone.start()
	testkit.Eventually(t, "an ordinary clone calls", func() bool { return requests.Load() > 0 && p.polled.Load() > polled && p.notified.Load() > 0 })
}
