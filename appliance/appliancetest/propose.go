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

// Propose calls the MCP tool with the official client. It returns the id of the card, or the refusal.
func Propose(t testing.TB, url, key string, args map[string]any) (id, refusal string) {
	t.Helper()
	session, err := mcp.NewClient(&mcp.Implementation{Name: "test"}, nil).Connect(t.Context(), &mcp.StreamableClientTransport{
		Endpoint: url + "/mcp", HTTPClient: &http.Client{Transport: agentKey(key)}, DisableStandaloneSSE: true}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer session.Close()
	result, err := session.CallTool(t.Context(), &mcp.CallToolParams{Name: "propose", Arguments: args})
	if err != nil {
		return "", err.Error()
	}
	text := result.Content[0].(*mcp.TextContent).Text
	if result.IsError {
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
