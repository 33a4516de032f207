package roommcp

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/modelcontextprotocol/go-sdk/auth"
	"github.com/modelcontextprotocol/go-sdk/mcp"
	"github.com/rs/zerolog"

	"signalbox/appliance/access"
	"signalbox/appliance/access/right"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/input"
	"signalbox/appliance/kit/loopback"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/kit/wake"
	"signalbox/appliance/room"
	"signalbox/appliance/room/connection"
	"signalbox/transport"
	"signalbox/transport/roomhttp"
)

// headerSession carries the id of an MCP session.
const headerSession = "Mcp-Session-Id"

// caller is who a request comes from; it reaches handlers through the SDK's token info.
type caller struct {
	agent         room.Agent
	origin        room.Origin
	authorization secret.Text      // the header that proved the agent
	kept          *connection.Info // of a call that Revive makes
	sessionless   bool             // it speaks a version of the protocol that has no sessions
	fewTools      bool             // it asked for conversationTools
	budget        int              // bytes of text that a result may have
	request       context.Context  // ends when the answer is written or the host hangs up, which the SDK does not pass on

	apiKey func() (access.Principal, error) // proves a caller who is no agent; else nil
}

type callerKey struct{}

// tokenCaller is the key of a caller in the extra values of a token.
const tokenCaller = "caller"

// verified hands the SDK what serve has proved.
func verified(ctx context.Context, _ string, _ *http.Request) (*auth.TokenInfo, error) {
	c, ok := ctx.Value(callerKey{}).(caller)
	if !ok {
		return nil, auth.ErrInvalidToken
	}
	return &auth.TokenInfo{UserID: c.agent.ID.String(), Extra: map[string]any{tokenCaller: c}}, nil
}

// serve checks where a request comes from and whose it is, counts it, and passes it to the SDK.
func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	if err := s.pass(w, r); err != nil {
		if fault.Is(err, fault.Unauthenticated) {
			w.Header().Set("WWW-Authenticate", "Bearer")
		}
		s.log(err).Str("request", transport.RequestID(r.Context())).Str("path", r.URL.Path).Msg("MCP request refused")
		roomhttp.WriteError(w, r, err)
	}
}

// pass hands an admitted request to the SDK. The stream of notifications lasts as long as the key that opened it.
func (s *Server) pass(w http.ResponseWriter, r *http.Request) error {
	c, done, err := s.admit(r)
	if err != nil {
		return err
	}
	defer done()
	if c.budget, err = resultBudget(r); err != nil {
		return err
	}
	if c.fewTools, err = wantsConversationTools(r); err != nil {
		return err
	}
	if r.Method == http.MethodPost {
		if err := s.decodeBody(r); err != nil {
			return err
		}
	}
	sdk := func(w http.ResponseWriter, r *http.Request) error {
		w.Header().Set("X-Accel-Buffering", "no") // as on our own streams
		handler := s.handler
		if c.apiKey != nil {
			handler = s.keys
		} else if c.agent.Run != nil {
			handler = s.runs
		} else if c.sessionless {
			handler = s.sessionless
		}
		c.request = r.Context()
		handler.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), callerKey{}, c)))
		return nil
	}
	if c.apiKey != nil { // it has no stream, and each tool proves it again
		return sdk(w, r)
	}
	if r.Method != http.MethodGet || c.agent.Run != nil { // a run has no stream: the SDK responds with 405
		roomhttp.ProveAgentAfterBody(r, s.svc.Identity.AuthenticateAgent, c.agent)
		return sdk(w, r)
	}
	parked, cancel := transport.Parked(r.Context())
	defer cancel()
	held, err := s.hold(parked, c)
	if err != nil {
		return err
	}
	defer held.Release()
	if own := s.session(r.Header.Get(headerSession)); own != nil && own.agentNo == c.agent.No {
		defer own.listen()()
	}
	return transport.Guarded(w, r, held, sdk)
}

// decodeBody hands the SDK the body as UTF-8. One over the limit goes on as it is, for the SDK to refuse.
func (s *Server) decodeBody(r *http.Request) error {
	limit := cmp.Or(s.opts.MaxBody, mcp.DefaultMaxRequestBodyBytes)
	body, err := io.ReadAll(io.LimitReader(r.Body, limit+1))
	if err != nil {
		return fault.Wrap(fault.Canceled, err, "the body broke off")
	}
	if int64(len(body)) <= limit {
		if body, err = input.Decode(body); err != nil {
			return fault.Field("body", "%v", err)
		}
		if err := checkBatch(body); err != nil {
			return err
		}
	}
	r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	return nil
}

// maxBatch limits the messages of a batch, because the SDK runs all of them at once and each may have a large result.
const maxBatch = 20

func checkBatch(body []byte) error {
	if !bytes.HasPrefix(bytes.TrimSpace(body), []byte("[")) {
		return nil
	}
	var first [maxBatch + 1]json.RawMessage // the decoder drops the rest
	if json.Unmarshal(body, &first) != nil || first[maxBatch] != nil {
		return fault.Field("body", "a batch must be a JSON array of at most %d messages", maxBatch)
	}
	return nil
}

// hold holds the right that the caller's key gives.
func (s *Server) hold(ctx context.Context, c caller) (*right.Right, error) {
	return s.svc.Identity.HoldAgentKey(ctx, c.agent.No, c.authorization.Reveal())
}

// log begins a line of the level that the error deserves.
func (s *Server) log(err error) *zerolog.Event {
	return s.opts.Log.WithLevel(transport.LevelOf(err)).Err(err)
}

// admit lets a request pass. done must be called when it is over.
func (s *Server) admit(r *http.Request) (c caller, done func(), err error) {
	if err := s.checkOrigin(r); err != nil {
		return c, nil, err
	}
	c.authorization = secret.NewText(r.Header.Get("Authorization"))
	if c.agent, err = s.svc.Identity.AuthenticateAgent(r.Context(), c.authorization.Reveal()); err != nil {
		if fault.Is(err, fault.Unauthenticated) && bringsAPIKey(r) {
			return s.admitAPIKey(r)
		}
		return c, nil, err
	}
	if r.PathValue("agent_id") != "" {
		if err := roomhttp.OwnPath(r, c.agent); err != nil {
			return c, nil, err
		}
	}
	c.origin = roomhttp.Origin(r)
	c.sessionless = r.Header.Get("Mcp-Protocol-Version") >= sessionlessVersion
	s.toRevived(r)
	done, err = s.enter(c.agent.No, r.Header.Get(headerSession), r.Method == http.MethodPost)
	return c, done, err
}

// checkOrigin refuses other sites' pages (see the package comment).
func (s *Server) checkOrigin(r *http.Request) error {
	origin := r.Header.Get("Origin")
	if origin == "" {
		return nil
	}
	refused := fault.New(fault.Forbidden, "Origin: this site may not call the endpoint")
	u, err := url.Parse(origin)
	if err != nil || u.Host == "" || !strings.EqualFold(u.Host, r.Host) {
		return refused
	}
	local, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	if ok && isLoopback(local.String()) && !isLoopback(r.Host) {
		return refused
	}
	return nil
}

// isLoopback reports whether a host, with or without port, is the machine itself.
func isLoopback(host string) bool {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	return loopback.Is(strings.Trim(host, "[]"))
}

// enter counts a request of a session.
func (s *Server) enter(agentNo int64, id string, post bool) (done func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing { // the SDK would answer 404, at which a host gives its session up
		return nil, errStopping
	}
	c := s.sessions[id]
	if c == nil || c.agentNo != agentNo {
		return func() {}, nil // none yet, or the SDK refuses it
	}
	c.noteRequest()
	return c.count(post), nil
}

// count notes a request until done is called. The server's lock is held.
func (c *session) count(post bool) (done func()) {
	s := c.srv
	c.inFlight++
	if post {
		c.posts.Add(1)
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		c.inFlight--
		if post && c.posts.Add(-1) == 0 {
			wake.Hint(c.answered)
		}
		c.lastSeen = s.opts.Clock.Elapsed()
	}
}

// makeWay sees that there is room for one more session of the agent: its own session that is idle longest goes, when
// there are too many. The lock is held.
func (s *Server) makeWay(agentNo int64) error {
	if s.closing {
		return errStopping
	}
	own, all := 0, 0
	var idle *session
	for _, c := range s.sessions {
		if c.ctx.Err() != nil {
			continue // on its way out
		}
		all++
		if c.agentNo != agentNo {
			continue
		}
		own++
		if c.inFlight == 0 && c.started.Load() && (idle == nil || c.lastSeen < idle.lastSeen) {
			idle = c
		}
	}
	switch {
	case own < s.opts.PerAgent && all < s.opts.MaxSessions:
	case idle != nil:
		idle.cancel(errMadeWay)
	case own >= s.opts.PerAgent:
		return fault.New(fault.Conflict, "this agent has %d MCP sessions open, the most it may; close one", own)
	default:
		return fault.New(fault.Unavailable, "too many MCP sessions on this server; try again later")
	}
	return nil
}
