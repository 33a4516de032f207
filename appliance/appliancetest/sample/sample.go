// Package sample fills a running server with a day in the life of a small shop, for tests and pictures of the console.
// Everything goes in through the real protocols and the REST API, so the server may be the real binary.
package sample

import (
	"bytes"
	"context"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/appliance/kit/clock"
)

// day is how far the shop's history goes back.
const day = 24 * time.Hour

// The people of the shop. Ada is an admin of everything, Mia an operator of the first project, and Ben has only his rooms.
const (
	AdaEmail = "ada@shop.example"
	BenEmail = "ben@shop.example"
	MiaEmail = "mia@shop.example"
	Password = "seven green lanterns"
)

// markup is in every text of a hostile shop. A page that holds an element or an attribute named "hostile" let it through.
const markup = `"' hostile=1><hostile><script>alert(1)</script>`

const project = "/projects/" + appliancetest.Project

// Shop is a filled server. Its agent web-1 stays connected until the test ends, also across restarts of the server, and
// carries out retries and fires. Methods must be called from the test's goroutine.
type Shop struct {
	URL, DataDir string
	HasPeople    bool

	hostile     bool
	clock       *appliancetest.Jump // moves through the day; nil unless the shop was started with history
	serverClock clock.Clock
	t           testing.TB
	admin       appliancetest.AdminSocket
	random      *rand.Rand
	web         *agent
}

// Open returns a shop on a running server, with nothing in it yet.
func Open(t testing.TB, url, dataDir string) *Shop {
	admin := appliancetest.AdminSocketIn(dataDir)
	return &Shop{URL: url, DataDir: dataDir, serverClock: clock.System(), t: t, admin: admin, random: rand.New(rand.NewPCG(1, 2))}
}

// timeOfDay is when the sample's day ends, in UTC. It is far from the full hour, at which a schedule fires and a trend gets a new bucket.
const timeOfDay = 14*time.Hour + 10*time.Minute

// untilTimeOfDay is how long it is from now to the next timeOfDay.
func untilTimeOfDay(now time.Time) time.Duration {
	return now.Add(-timeOfDay).Truncate(day).Add(day + timeOfDay).Sub(now)
}

// Start starts an appliance whose clock runs from the next 14:10 UTC, and opens a shop on it. Its data then does not depend on
// the hour at which the test runs.
func Start(t testing.TB, opts ...appliancetest.Option) (*appliancetest.Server, *Shop) {
	t.Helper()
	c := appliancetest.NewJump(untilTimeOfDay(time.Now()))
	server := appliancetest.Start(t, append(opts, appliancetest.WithClock(c))...)
	s := Open(t, server.URL(), server.Config.DataDir)
	s.serverClock = c
	return server, s
}

// StartWithHistory starts an appliance whose clock is a day behind, and opens a shop on it. FillTasks moves the clock to the
// present as it goes, which gives a history also to what the server dates itself: fires, queue depths, notifications.
func StartWithHistory(t testing.TB) *Shop {
	jump := appliancetest.NewJump(-day)
	server := appliancetest.Start(t, appliancetest.WithClock(jump), appliancetest.WithConfig(func(c *config.Config) {
		// A jump must not count as silence.
		c.Agent.OfflineTimeout, c.Agent.WSIdleTimeout = config.Duration(time.Hour), config.Duration(time.Hour)
	}))
	s := Open(t, server.URL(), server.Config.DataDir)
	s.clock, s.serverClock = jump, jump
	return s
}

// Fill puts in one kind of data: "empty" is none, "full" is everything, "busy" adds FillFailures, and "hostile" is everything with markup, right-to-left
// text, control characters and great length wherever the server takes them.
func (s *Shop) Fill(data string) {
	s.t.Helper()
	switch data {
	case "empty":
		s.jumpTo(time.Now())
		return
	case "full", "busy", "hostile":
		s.hostile = data == "hostile"
	default:
		s.t.Fatalf("the data must be empty, full, busy or hostile, not %q", data)
	}
	s.FillTasks()
	if data == "busy" {
		s.FillFailures()
	}
	s.FillRooms()
	s.FillArchive()
}

// object is a JSON object.
type object = map[string]any

// Call sends a request below /api/v1 over the admin socket. It must succeed; the answer is decoded into out unless that is nil.
func (s *Shop) Call(method, path string, body, out any) {
	s.t.Helper()
	testkit.NoError(s.t, s.admin.Try(method, path, body, out))
}

func (s *Shop) request(method, path string, body any) (int, []byte) {
	s.t.Helper()
	resp, answer, err := s.admin.Send(method, path, body)
	testkit.NoError(s.t, err)
	return resp.StatusCode, answer
}

// Key makes an API key of the role for all projects.
func (s *Shop) Key(role string) string {
	s.t.Helper()
	var key struct{ Token string }
	s.Call("POST", "/api-keys", object{"name": s.name(role), "role": role}, &key)
	return key.Token
}

// Link makes a one-time link that signs in as the local administrator.
func (s *Shop) Link() string {
	s.t.Helper()
	var link struct{ URL string }
	s.Call("POST", "/console-links", nil, &link)
	return link.URL
}

// create posts the body and returns the id of what was made.
func (s *Shop) create(path string, body object) string {
	s.t.Helper()
	var made struct{ ID string }
	s.Call("POST", path, body, &made)
	return made.ID
}

// await reads the path until its answer holds the text.
func (s *Shop) await(path, text string) {
	s.t.Helper()
	testkit.Eventually(s.t, path+" holds "+text, func() bool {
		_, answer := s.request("GET", path, nil)
		return bytes.Contains(answer, []byte(text))
	})
}

// background runs the work until the test ends.
func (s *Shop) background(work func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		work(ctx)
	}()
	stop = func() {
		cancel()
		<-done
	}
	s.t.Cleanup(stop)
	return stop
}

func (s *Shop) now() time.Time { return s.serverClock.Now() }

// name is a name that an operator gives: the server refuses control characters in those.
func (s *Shop) name(plain string) string {
	if !s.hostile {
		return plain
	}
	return plain + markup + " חנות"
}

// text is what a program reports or a person writes.
func (s *Shop) text(plain string) string {
	if !s.hostile {
		return plain
	}
	return s.name(plain) + "\u202e\x1b[31m\a{{.}}%s/../?#&" + strings.Repeat("W", 70)
}
