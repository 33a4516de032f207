// Package matrixtest starts a real Synapse, and plays the people who use it.
package matrixtest

import (
	_ "embed"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/appliancetest/usercache"
)

//go:embed requirements.txt
var requirements string

// The server listens on loopback, and contacts nobody.
const config = `
server_name: chat.test
report_stats: false
listeners: [{port: %d, bind_addresses: [127.0.0.1], type: http, resources: [{names: [client]}]}]
federation_domain_whitelist: []
send_federation: false
trusted_key_servers: []
database: {name: sqlite3, args: {database: synapse.db}}
signing_key: ed25519 test AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA
macaroon_secret_key: test
enable_registration: true
enable_registration_without_verification: true
bcrypt_rounds: 4
max_upload_size: 1M
rc_registration: &unlimited {per_second: 1000, burst_count: 1000}
rc_room_creation: *unlimited
`

// NoRateLimit is a setting that lifts the default limit of ten messages at once.
const NoRateLimit = "rc_message: *unlimited"

// Server is a Synapse with the name chat.test.
type Server struct {
	URL string

	t           testing.TB
	python, dir string
	port        int
	cmd         *exec.Cmd
}

var client = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Minute}

// Start installs Synapse into the user's cache, and runs it until the test ends. Settings are further lines of its configuration.
func Start(t testing.TB, settings ...string) *Server {
	t.Helper()
	python, err := usercache.Python([]byte(requirements))
	testkit.NoError(t, err)
	s := &Server{t: t, python: python, dir: t.TempDir(), port: testkit.FreePort(t)}
	s.URL = fmt.Sprint("http://127.0.0.1:", s.port)
	t.Cleanup(s.Kill)
	s.Restart(settings...)
	return s
}

// Kill sends SIGKILL.
func (s *Server) Kill() {
	if s.cmd != nil {
		_ = s.cmd.Process.Kill()
		_ = s.cmd.Wait()
		s.cmd = nil
	}
}

// Restart kills the server, and starts it with the same data and new settings.
func (s *Server) Restart(settings ...string) {
	s.t.Helper()
	s.Kill()
	text := fmt.Sprintf(config, s.port) + strings.Join(settings, "\n")
	testkit.NoError(s.t, os.WriteFile(filepath.Join(s.dir, "synapse.yaml"), []byte(text), 0o600))
	log := testkit.Must(os.Create(filepath.Join(s.dir, "log")))
	defer log.Close()
	cmd := exec.Command(s.python, "-m", "synapse.app.homeserver", "--config-path", "synapse.yaml")
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.dir, log, log
	cmd.Env = []string{"HOME=" + s.dir, "TMPDIR=" + s.dir}
	testkit.NoError(s.t, cmd.Start())
	s.cmd = cmd
	if !testkit.Within(3*time.Minute, s.responds) {
		out, _ := os.ReadFile(log.Name())
		s.t.Fatalf("Synapse did not start:\n%s", out[max(len(out)-3000, 0):])
	}
}

func (s *Server) responds() bool {
	resp, err := client.Get(s.URL + "/_matrix/client/versions")
	if err != nil {
		return false
	}
	resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}
