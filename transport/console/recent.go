package console

import (
	"context"
	"crypto/sha256"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
)

const (
	maxRecent    = 1024             // sessions, and forms
	repeatWindow = 10 * time.Minute // a form that is sent again within it gets its first answer
	actTimeout   = 30 * time.Minute // the longest act is a backup
)

// recent is what the console remembers between requests. A restart forgets it, and no data is lost by that.
type recent struct {
	clock    clock.Clock
	mu       sync.Mutex
	sessions map[string]memo
	forms    map[[sha256.Size]byte]*sent
}

type memo struct {
	project string
	notice  *notice
}

// sent is a form that is being acted on, or was.
type sent struct {
	at    time.Time
	ended chan struct{}
	page  *page
	err   error
}

func newRecent(c clock.Clock) *recent {
	return &recent{clock: c, sessions: map[string]memo{}, forms: map[[sha256.Size]byte]*sent{}}
}

// put stores a value in a map of bounded size, at the cost of any other.
func put[K comparable, V any](m map[K]V, key K, value V) {
	delete(m, key)
	for other := range m {
		if len(m) < maxRecent {
			break
		}
		delete(m, other)
	}
	m[key] = value
}

// project is the one that the session looked at last.
func (r *recent) project(session string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.sessions[session].project
}

// tell keeps a notice for the session's next page.
func (r *recent) tell(session string, n *notice) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if session != "" {
		put(r.sessions, session, memo{r.sessions[session].project, n})
	}
}

// visit notes the project of a page and takes the notice that waits.
func (r *recent) visit(session, project string) *notice {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := r.sessions[session].notice
	put(r.sessions, session, memo{project: project})
	return n
}

func (r *recent) begin(key [sha256.Size]byte) (s *sent, first bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.clock.Now()
	maps.DeleteFunc(r.forms, func(_ [sha256.Size]byte, s *sent) bool { return now.Sub(s.at) > repeatWindow })
	if s := r.forms[key]; s != nil {
		return s, false
	}
	s = &sent{at: now, ended: make(chan struct{}), err: fault.New(fault.Internal, "internal error")} // stands after a panic
	put(r.forms, key, s)
	return s, true
}

// end releases those who wait. A form that failed may be tried again.
func (r *recent) end(key [sha256.Size]byte, s *sent) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s.err != nil || s.page == nil || s.page.Status >= http.StatusBadRequest {
		delete(r.forms, key)
	}
	close(s.ended)
}

// answer waits for the first answer to a form. It is nil if the visitor leaves before.
func (s *sent) answer(ctx context.Context) (*page, error) {
	select {
	case <-s.ended:
		return s.page, s.err
	case <-ctx.Done():
		return nil, nil
	}
}

// formKey goes by the cookies and not by their session, which the form may end.
func (v *visit) formKey() [sha256.Size]byte {
	return sha256.Sum256([]byte(strings.Join(append(v.c.cookies(v.Request), v.URL.RequestURI(), v.PostForm.Encode()), "\n")))
}

// renewedSession is the answer to this very form, if its first sending has replaced the visitor's session. After a double click
// the browser has neither the new cookie nor what was shown with it.
func (v *visit) renewedSession() *page {
	v.c.recent.mu.Lock()
	s := v.c.recent.forms[v.formKey()]
	v.c.recent.mu.Unlock()
	if s == nil || v.c.Clock.Now().Sub(s.at) > repeatWindow {
		return nil
	}
	if p, err := s.answer(v.Context()); err == nil && p != nil && p.cookie != nil {
		return p
	}
	return nil
}

// once makes a double click act once: the same form with the same request id gets the first one's answer.
func once(post handler) handler {
	return func(v *visit) (*page, error) {
		if !v.PostForm.Has("request_id") {
			return post(v)
		}
		key := v.formKey()
		s, first := v.c.recent.begin(key)
		if !first {
			return s.answer(v.Context())
		}
		defer v.c.recent.end(key, s)
		// At the second click the browser hangs up on the first, which must not stop halfway.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(v.Context()), actTimeout)
		defer cancel()
		detached := *v
		detached.Request = v.WithContext(ctx)
		s.page, s.err = post(&detached)
		return s.page, s.err
	}
}
