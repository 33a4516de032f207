package appliancetest

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"
)

// agentKey signs requests. It keeps no connections, since tests restart their servers.
type agentKey string

func (k agentKey) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+string(k))
	return (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
}

// CallTool calls an MCP tool with the official client, in a new session. It returns the text of the result or of the refusal.
func CallTool(t testing.TB, url, key, name string, args map[string]any) (text string, refused bool) {
	t.Helper()
	session, err := mcp.NewClient(&mcp.Implementation{Name: "test"}, nil).Connect(t.Context(), &mcp.StreamableClientTransport{
		Endpoint: url + "/mcp", HTTPClient: &http.Client{Transport: agentKey(key)}, DisableStandaloneSSE: true}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer session.Close()
	result, err := session.CallTool(t.Context(), &mcp.CallToolParams{Name: name, Arguments: args})
	if err != nil {
		return err.Error(), true
	}
	return result.Content[0].(*mcp.TextContent).Text, result.IsError
}

// Propose returns the id of the card, or the refusal.
func Propose(t testing.TB, url, key string, args map[string]any) (id, refusal string) {
	t.Helper()
	text, refused := CallTool(t, url, key, "propose", args)
	if refused {
		return "", text
	}
	var card struct {
		ID string `json:"message_id"`
	}
	if err := json.Unmarshal([]byte(text), &card); err != nil {
		t.Fatal(err)
	}
	return card.ID, ""
}
