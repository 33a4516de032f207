// Package slacktest is a mock of one Slack workspace, written from Slack's documentation. Its app has the scopes and events of
// slack.Manifest and no others. It has never been compared with Slack itself.
package slacktest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"signalbox/transport/chat/slack"
)

// The app's credentials and ids.
const (
	BotToken      = "xoxb-mock-bot-token"
	AppToken      = "xapp-1-" + appID + "-mock-app-token"
	OtherAppToken = "xapp-1-A0OTHER-mock-app-token" // valid, but of another app
	BotUserID     = "U0BOT"

	botID = "B0BOT"
	appID = "A0MOCK"
)

type object = map[string]any

// Server is the workspace. Its methods can be called concurrently.
type Server struct {
	URL string

	mu             sync.Mutex
	scopes, events []string
	refused        []string          // methods
	users          map[string]string // names by id
	channels       []*channel
	files          []*File
	serial         int
	lastMicros     int64
	ahead          time.Duration
	down           bool
	faults         map[string][]fault // by method
	calls          map[string]int
	tickets        map[string]bool
	sockets        []*socket
	unacknowledged []*envelope
}

// Start starts a workspace on loopback, without users or channels.
func Start(t testing.TB) *Server {
	t.Helper()
	var manifest struct {
		OAuth    struct{ Scopes struct{ Bot []string } } `json:"oauth_config"`
		Settings struct {
			SocketMode    bool `json:"socket_mode_enabled"`
			Subscriptions struct {
				Events []string `json:"bot_events"`
			} `json:"event_subscriptions"`
		}
	}
	if err := json.Unmarshal([]byte(slack.Manifest("")), &manifest); err != nil || !manifest.Settings.SocketMode {
		t.Fatalf("the manifest is invalid or lacks Socket Mode: %v", err)
	}
	s := &Server{scopes: manifest.OAuth.Scopes.Bot, events: manifest.Settings.Subscriptions.Events,
		users: map[string]string{BotUserID: "signalbox"}, faults: map[string][]fault{}, calls: map[string]int{}, tickets: map[string]bool{}}
	mux := http.NewServeMux()
	mux.HandleFunc("/api/{method}", s.serveAPI)
	mux.HandleFunc("GET /link/{ticket}", s.serveSocket)
	mux.HandleFunc("POST /upload/{id}", s.serveUpload)
	mux.HandleFunc("GET /files-pri/{id}", s.serveDownload)
	mux.HandleFunc("GET /signin", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<html>Sign in</html>") })
	server := httptest.NewUnstartedServer(mux)
	s.URL = "http://" + server.Listener.Addr().String()
	server.Start()
	t.Cleanup(func() {
		s.SetDown(true)
		server.Close()
	})
	return s
}

// Options connect an adapter to the mock.
func (s *Server) Options() slack.Options {
	return slack.Options{URL: s.URL, BotToken: BotToken, AppToken: AppToken}
}

func (s *Server) lock() (unlock func()) {
	s.mu.Lock()
	return s.mu.Unlock
}

func (s *Server) newID(prefix string) string {
	s.serial++
	return fmt.Sprintf("%s%08d", prefix, s.serial)
}

func (s *Server) now() time.Time { return time.Now().Add(s.ahead) }

func (s *Server) newTimestamp() string {
	s.lastMicros = max(s.lastMicros+1, s.now().UnixMicro())
	return fmt.Sprintf("%d.%06d", s.lastMicros/1e6, s.lastMicros%1e6)
}

// fault is what happens to one call.
type fault struct {
	lose, limit bool
	retryAfter  time.Duration
}

// LoseResponse lets the next call of a method, such as chat.postMessage, take effect, and then cuts its connection.
func (s *Server) LoseResponse(method string) {
	defer s.lock()()
	s.faults[method] = append(s.faults[method], fault{lose: true})
}

// RateLimit responds to the next call of a method with 429. Retry-After has whole seconds.
func (s *Server) RateLimit(method string, retryAfter time.Duration) {
	defer s.lock()()
	s.faults[method] = append(s.faults[method], fault{limit: true, retryAfter: retryAfter})
}

// SetDown starts or ends an outage: sockets are cut and requests get 503. Users can still post, and their events are lost.
func (s *Server) SetDown(down bool) {
	defer s.lock()()
	s.down = down
	if down {
		s.closeSockets()
	}
}

// Advance moves the workspace's clock.
func (s *Server) Advance(d time.Duration) {
	defer s.lock()()
	s.ahead += d
}

// RevokeScope takes a scope from the bot token.
func (s *Server) RevokeScope(scope string) {
	defer s.lock()()
	s.scopes = slices.DeleteFunc(s.scopes, func(granted string) bool { return granted == scope })
}

// Refuse closes a method to the app's tokens.
func (s *Server) Refuse(method string) {
	defer s.lock()()
	s.refused = append(s.refused, method)
}

// AllCalls counts the requests for all methods.
func (s *Server) AllCalls() (n int) {
	defer s.lock()()
	for _, calls := range s.calls {
		n += calls
	}
	return n
}

// Calls counts the requests for a method.
func (s *Server) Calls(method string) int {
	defer s.lock()()
	return s.calls[method]
}
