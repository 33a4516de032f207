package e2e

import (
	"net/http"
	"regexp"
	"slices"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/kit/fault"
)

// mcpLine takes a host's requests to the server, wherever that listens after a restart.
type mcpLine struct {
	s   *appliancetest.Server
	key string
}

func (l mcpLine) RoundTrip(q *http.Request) (_ *http.Response, err error) {
	q = q.Clone(q.Context())
	if q.URL, err = q.URL.Parse(l.s.URL() + "/mcp?" + q.URL.RawQuery); err != nil {
		return nil, err
	}
	q.Close = true
	q.Header.Set("Authorization", "Bearer "+l.key)
	return http.DefaultTransport.RoundTrip(q)
}

func TestMCPMentionsComeOnceOverRestarts(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"2025-11-25", "2026-07-28"} {
		t.Run(version, func(t *testing.T) {
			s := appliancetest.Start(t, frozen())
			bot := enlist(s, "bot")
			plaza, den := seats(s, "plaza", bot), seats(s, "den", bot)
			host := func(name string) *mcp.ClientSession {
				h, err := mcp.NewClient(&mcp.Implementation{Name: name, Version: "1"}, nil).Connect(limit(t), &mcp.StreamableClientTransport{
					Endpoint: s.URL(), HTTPClient: &http.Client{Transport: mcpLine{s, bot.Token.Reveal()}}, DisableStandaloneSSE: true},
					&mcp.ClientSessionOptions{ProtocolVersion: version})
				must(t, err)
				t.Cleanup(func() { _ = h.Close() })
				return h
			}
			gets := func(h *mcp.ClientSession, want ...string) {
				t.Helper()
				res, err := h.CallTool(limit(t), &mcp.CallToolParams{Name: "wait_for_messages", Arguments: object{"timeout_seconds": 0}})
				must(t, err)
				text := res.Content[0].(*mcp.TextContent).Text
				if res.IsError || !slices.Equal(regexp.MustCompile(`@bot \w+`).FindAllString(text, -1), want) {
					t.Fatalf("%s, want %q", text, want)
				}
			}
			crash := func(whileDown ...string) {
				s.Faults.FailCommits(fault.New(fault.Unavailable, "killed"))
				s.Stop()
				s.Faults.FailCommits(nil)
				for _, statement := range whileDown {
					s.Write(statement)
				}
				s.Restart()
			}

			speak(t, s, plaza, "@bot polled")
			request(t, s, "GET", "/agents/"+bot.AgentID.String()+"/events?start_from=0&timeout=0", "", "Authorization", "Bearer "+bot.Token.Reveal())
			speak(t, s, plaza, "@bot one")
			speak(t, s, den, "@bot two")
			stream, _ := join(t, "sse", bot, opening(covering))
			speak(t, s, plaza, "@bot streamed")
			next(t, stream, "message", nil)
			s.Restart()

			first := host("first")
			gets(first, "@bot one", "@bot two")
			s.Eventually("the response on record", func() bool { return s.Count(`SELECT count(*) FROM room_orders WHERE is_returned`) == 2 })
			crash(`UPDATE room_orders SET is_returned = 0 WHERE order_no = 2`) // as if the crash had cut off its response
			gets(host("second"))
			if version == "2025-11-25" { // without a session, nothing shows that this is still the same host
				gets(first, "@bot two")
			}
			gets(first)
			crash()
			gets(host("third"))
			if n := s.Count(`SELECT count(*) FROM room_handled`); n != 4 {
				t.Errorf("%d mentions are handled, want 4", n)
			}
			want := map[string]string{"2025-11-25": "done,done", "2026-07-28": "failed,failed"}[version]
			if got := s.Text(`SELECT group_concat(state) FROM room_orders`); got != want {
				t.Errorf("the orders are %s, want %s", got, want)
			}
		})
	}
}
