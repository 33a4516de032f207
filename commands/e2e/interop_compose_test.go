//go:build interop

package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestInteropCompose does what docs/containers.md says with deploy/compose, without a container engine.
func TestInteropCompose(t *testing.T) {
	needNetworks(t)
	t.Parallel()
	s := newComposeStack(t)
	agentEnv := func() string { return s.read(filepath.Join(s.volumes["agent"], "worker.env")) }

	s.mustUp()
	if err := s.await("worker", "service_healthy"); err != nil { // as up --wait does
		t.Fatal(err)
	}
	first := s.runTask()
	env, authority := agentEnv(), s.copyOut(s.documented("cp ")[3])
	consolePage := s.signIn(authority)
	if page := consolePage("p/default/tasks"); !strings.Contains(page, first) {
		t.Errorf("the console does not list task %s:\n%s", first, page)
	}
	if out, err := s.exec("worker", "find", "/agent", "-type", "f", "-perm", "/o=r"); out != "" || err != nil {
		t.Errorf("every user may read %s (%v)", out, err)
	}

	// A second up, beside the running containers and then with new ones, changes nothing.
	s.mustUp()
	s.down()
	s.mustUp()
	second := s.runTask()
	if agentEnv() != env {
		t.Error("the worker has another agent")
	}
	if page := consolePage("p/default/tasks"); !strings.Contains(page, first) || !strings.Contains(page, second) {
		t.Errorf("the same browser does not get tasks %s and %s:\n%s", first, second, page)
	}

	// A revocation holds until the file is removed.
	s.execDocumented("agents revoke")
	s.down()
	if err := s.up(); err == nil || !strings.Contains(s.read(filepath.Join(s.dir, "mint.log")), "remove the file") {
		t.Errorf("up with a revoked agent: %v", err)
	}
	s.down()
	s.volumes[strings.TrimPrefix(s.documented("volume rm")[3], s.name+"_")] = ""
	s.mustUp()
	if agentEnv() == env {
		t.Error("the worker has the revoked agent")
	}

	token := regexp.MustCompile(`Z4J_TOKEN=(.+)`).FindStringSubmatch(env)[1]
	for name := range s.services {
		if strings.Contains(s.read(filepath.Join(s.dir, name+".log")), token) {
			t.Errorf("the log of %s holds the token", name)
		}
	}
}

// mustUp is up, and waits until the worker's agent listens to Celery and is connected over TLS.
func (s *composeStack) mustUp() {
	s.t.Helper()
	const connected = "connected to wss://signalbox:7700/"
	listens, connects := len(s.logLines(eventsFlow)), len(s.logLines(connected))
	if err := s.up(); err != nil {
		s.t.Fatal(err)
	}
	if worker := s.services["worker"].process; worker != s.worker {
		s.worker = worker
		s.awaitLog(listens+1, eventsFlow)
		s.awaitLog(connects+1, connected)
	}
}

// documented returns the words of the manual's docker command that has the text.
func (s *composeStack) documented(text string) []string {
	s.t.Helper()
	for line := range strings.Lines(s.read("../../docs/containers.md")) {
		if strings.HasPrefix(line, "docker ") && strings.Contains(line, text) {
			words := regexp.MustCompile(`'[^']*'|\S+`).FindAllString(line, -1)
			for i, word := range words {
				words[i] = strings.Trim(word, "'")
			}
			return words
		}
	}
	s.t.Fatalf("docs/containers.md has no command with %q", text)
	return nil
}

// execDocumented runs the manual's `docker compose exec SERVICE COMMAND` that has the text.
func (s *composeStack) execDocumented(text string) string {
	s.t.Helper()
	words := s.documented(text)
	out, err := s.exec(words[3], words[4:]...)
	if err != nil {
		s.t.Fatalf("%s: %v", strings.Join(words, " "), err)
	}
	return out
}

// copyOut reads SERVICE:PATH, which must lie in a volume.
func (s *composeStack) copyOut(source string) string {
	s.t.Helper()
	service, path, _ := strings.Cut(source, ":")
	for _, mount := range s.services[service].Volumes {
		if part := strings.Split(mount, ":"); filepath.Dir(path) == part[1] {
			return s.read(filepath.Join(s.volumes[part[0]], filepath.Base(path)))
		}
	}
	s.t.Fatalf("%s is in no volume", source)
	return ""
}

// runTask sends a task, waits until Signalbox lists its success, and returns its id.
func (s *composeStack) runTask() string {
	s.t.Helper()
	id := s.execDocumented("call tasks.add")
	listed := regexp.MustCompile(regexp.QuoteMeta(id) + ` +tasks.add +success`)
	s.eventually("the task is listed", func() (bool, any) {
		list := s.execDocumented("tasks list")
		return listed.MatchString(list), list
	})
	return id
}

// signIn opens a new link in a browser on the engine's machine that trusts the authority alone. It returns a way to read pages.
func (s *composeStack) signIn(authority string) func(page string) string {
	s.t.Helper()
	const console = "https://localhost:7700/console/"
	code, ok := strings.CutPrefix(s.execDocumented("console link"), console+"in#")
	if log := s.read(filepath.Join(s.dir, "signalbox.log")); !ok || !strings.Contains(log, "Console: "+console) {
		s.t.Fatalf("the link or the log does not lead to %s: %s", console, code)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(authority))
	browser := &http.Client{Timeout: patience,
		Transport: &http.Transport{DialContext: s.dialPublished, TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
	browser.Jar, _ = cookiejar.New(nil)
	read := func(answer *http.Response, err error) string {
		if err != nil {
			s.t.Fatal(err)
		}
		defer answer.Body.Close()
		page, err := io.ReadAll(answer.Body)
		if err != nil || answer.StatusCode != http.StatusOK {
			s.t.Fatalf("%s: %s, %v", answer.Request.URL, answer.Status, err)
		}
		return string(page)
	}
	read(browser.PostForm(console+"in/link", url.Values{"code": {code}}))
	return func(page string) string { return read(browser.Get(console + page)) }
}
