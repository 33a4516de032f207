package e2e

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/commands/demo"
	"signalbox/transport/api/shape"
)

// demoProcess is a running `signalbox demo`.
type demoProcess struct {
	demo.Info
	t      *testing.T
	cmd    *exec.Cmd
	stdout io.ReadCloser
	stderr bytes.Buffer
}

// launchDemo gives the demo no PATH, and one directory as its home, working and temporary directory.
func launchDemo(t *testing.T, binary, dir string, env ...string) *demoProcess {
	t.Helper()
	d := &demoProcess{t: t, cmd: exec.Command(binary, "demo", "--json")}
	d.cmd.Dir, d.cmd.Env, d.cmd.Stderr = dir, append(env, "TMPDIR="+dir, "HOME="+dir), &d.stderr
	var err error
	d.stdout, err = d.cmd.StdoutPipe()
	d.must(err)
	d.must(d.cmd.Start())
	t.Cleanup(func() { _ = d.signal(syscall.SIGKILL) })
	return d
}

func (d *demoProcess) must(err error) {
	d.t.Helper()
	if err != nil {
		_ = d.signal(syscall.SIGKILL)
		d.t.Fatalf("%v\n%s", err, &d.stderr)
	}
}

func (d *demoProcess) ready() *demoProcess {
	d.t.Helper()
	d.must(json.NewDecoder(d.stdout).Decode(&struct{ Demo *demo.Info }{&d.Info}))
	return d
}

func (d *demoProcess) signal(sig syscall.Signal) error {
	_ = d.cmd.Process.Signal(sig)
	return d.cmd.Wait()
}

// cli runs the command line as the demo has printed it.
func (d *demoProcess) cli(args string) string {
	d.t.Helper()
	var stderr bytes.Buffer
	cmd := exec.Command("sh", "-c", d.Command+" "+args)
	cmd.Env, cmd.Stderr = d.cmd.Env, &stderr
	out, err := cmd.Output()
	if err != nil {
		d.t.Fatalf("%s: %v\n%s%s", args, err, out, &stderr)
	}
	return string(out)
}

// page gets a page, or posts the form to it. Whatever comes back must say that it is a demo.
func (d *demoProcess) page(jar http.CookieJar, path string, form url.Values) string {
	d.t.Helper()
	client := &http.Client{Jar: jar, Transport: &http.Transport{DisableKeepAlives: true}}
	send := client.Get
	if form != nil {
		form.Set("request_id", uuid.NewString())
		send = func(address string) (*http.Response, error) { return client.PostForm(address, form) }
	}
	resp, err := send(d.URL + "/console" + path)
	d.must(err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	d.must(err)
	d.shows(string(body), "This is a demo.")
	return string(body)
}

func (d *demoProcess) shows(text, want string) {
	d.t.Helper()
	if !strings.Contains(text, want) {
		d.t.Fatalf("no %q in:\n%s", want, text)
	}
}

// photoIsIntact compares the bytes on the two daemons.
func (d *demoProcess) photoIsIntact() bool {
	read := func(daemon string) []byte {
		content, err := os.ReadFile(filepath.Join(d.DataDir, daemon, "content/product-photos/teapot.jpg"))
		d.must(err)
		return content
	}
	return bytes.Equal(read("nas"), read("attic"))
}

// awaitRetry returns when the only retry has succeeded, with the arguments of the failed task.
func (d *demoProcess) awaitRetry() {
	d.t.Helper()
	api := (&process{t: d.t, dir: d.DataDir}).target().API
	get := func(path string, out any) error {
		return api(d.t.Context(), "GET", "/projects/default"+path, nil, nil, out)
	}
	var commands shape.Page[struct{ Payload, Result map[string]any }]
	testkit.Eventually(d.t, "one retry is queued", func() bool {
		d.must(get("/commands?action=retry_task", &commands))
		return len(commands.Items) == 1 && commands.Items[0].Result != nil
	})
	var failed, retried shape.Task
	d.must(get("/tasks/celery/"+commands.Items[0].Payload["task_id"].(string), &failed))
	testkit.Eventually(d.t, "the retry succeeds", func() bool {
		return get("/tasks/celery/"+commands.Items[0].Result["new_task_id"].(string), &retried) == nil && retried.State == "success"
	})
	if failed.State != "failure" || failed.Name != retried.Name || !bytes.Equal(failed.Kwargs, retried.Kwargs) {
		d.t.Errorf("%s %s (%s) was retried as %s %s", failed.Name, failed.Kwargs, failed.State, retried.Name, retried.Kwargs)
	}
}

func (d *demoProcess) leftNothing() {
	d.t.Helper()
	left, err := os.ReadDir(d.cmd.Dir)
	if err != nil || len(left) > 0 {
		d.t.Errorf("left behind: %v, %v", left, err)
	}
}

func TestDemo(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	bystander := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("the demo asked for %s", r.URL) }))
	defer bystander.Close()
	dir := appliancetest.ShortDir(t)
	d := launchDemo(t, buildBinary(t), dir, "SIGNALBOX_CONFIG="+dir+"/missing.toml", "SIGNALBOX_DATA_DIR="+dir+"/real",
		"SIGNALBOX_SERVER="+bystander.URL, "SIGNALBOX_SERVER_LISTEN="+bystander.Listener.Addr().String(), "SIGNALBOX_PROJECT=real",
		"SIGNALBOX_SERVER_ADMIN_SOCKET="+dir+"/real.sock", "HTTP_PROXY="+bystander.URL, "HTTPS_PROXY="+bystander.URL).ready()
	d.shows(d.cli("failures list"), "billing.charge")

	jar, _ := cookiejar.New(nil)
	signIn := func(link string) string { return d.page(jar, "/in/link", url.Values{"code": {link}}) }
	overview := signIn(d.Link)
	d.shows(overview, d.Command+" status")
	if regexp.MustCompile(`(?i)recovery kit|backup`).MatchString(overview) {
		t.Errorf("the overview worries about throw-away data:\n%s", overview)
	}
	d.shows(d.page(jar, "/nowhere", nil), "Not found")
	d.shows(signIn(d.Link), "still signed in")
	d.shows(d.page(jar, "/out", url.Values{}), d.Command+" console link")
	d.shows(signIn(d.Link), d.Command+" console link")
	signIn(d.cli("console link"))

	decide := func(verb string) {
		var button []string
		testkit.Eventually(t, "a proposal is pending", func() bool {
			button = regexp.MustCompile(`"/console(/rooms/[^"]+/` + verb + `)[?"]`).FindStringSubmatch(d.page(jar, "/rooms/ops", nil))
			return button != nil
		})
		d.page(jar, button[1], url.Values{})
	}
	decide("decline")
	d.cli("rooms say ops '@triage once more, please'")
	decide("approve")
	d.awaitRetry()

	if d.Archive {
		before := d.photoIsIntact()
		d.cli("copies repair product-photos --yes --watch")
		if before || !d.photoIsIntact() {
			t.Errorf("the photo was intact before the repair: %t, after it: %t", before, d.photoIsIntact())
		}
	}
	d.must(d.signal(syscall.SIGINT))
	d.leftNothing()
}

func TestDemosRunSideBySideAndLeaveNothing(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	binary, dir := buildBinary(t), appliancetest.ShortDir(t)
	survivor, killed := launchDemo(t, binary, dir), launchDemo(t, binary, dir)
	jar, _ := cookiejar.New(nil)
	for _, d := range []*demoProcess{survivor.ready(), killed.ready()} {
		d.page(jar, "/in/link", url.Values{"code": {d.Link}})
	}
	killed.page(jar, "/out", url.Values{})
	_ = killed.signal(syscall.SIGKILL)

	unread := launchDemo(t, binary, dir)
	unread.must(unread.stdout.Close())
	if err := unread.cmd.Wait(); !unread.cmd.ProcessState.Exited() {
		t.Errorf("with its output closed: %v", err)
	}

	survivor.shows(survivor.page(jar, "/", nil), "billing.charge")
	survivor.cli("workers list")
	hangUp := syscall.SIGHUP
	if signal.Ignored(hangUp) { // the tests run under nohup, and so does the demo
		hangUp = syscall.SIGTERM
	}
	survivor.must(survivor.signal(hangUp))
	survivor.leftNothing()
}
