package appliancetest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"

	"signalbox/appliance/config"
)

// AdminSocket sends requests below /api/v1 as the local administrator. It may be used from any goroutine.
type AdminSocket struct{ client *http.Client }

// AdminSocketIn reaches whichever server has the data directory. It keeps no connection, since that server may restart.
func AdminSocketIn(dataDir string) AdminSocket {
	c := config.Default()
	c.DataDir = dataDir
	return newAdminSocket(c, &http.Transport{DisableKeepAlives: true})
}

func newAdminSocket(c *config.Config, t *http.Transport) AdminSocket {
	t.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", c.AdminSocketPath())
	}
	return AdminSocket{&http.Client{Transport: t}}
}

// TypedBody is a body that is not JSON.
type TypedBody struct {
	Type  string
	Bytes []byte
}

// Send returns the response and its body. The request's body is encoded as JSON unless it is nil, a string or a TypedBody.
func (a AdminSocket) Send(method, path string, body any) (resp *http.Response, answer []byte, err error) {
	content := TypedBody{Type: "application/json"}
	switch b := body.(type) {
	case nil:
	case string:
		content.Bytes = []byte(b)
	case TypedBody:
		content = b
	default:
		if content.Bytes, err = json.Marshal(b); err != nil {
			return nil, nil, err
		}
	}
	req, err := http.NewRequest(method, "http://localhost/api/v1"+path, bytes.NewReader(content.Bytes))
	if err != nil {
		return nil, nil, err
	}
	req.Header.Set("Content-Type", content.Type)
	if resp, err = a.client.Do(req); err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	answer, err = io.ReadAll(resp.Body)
	return resp, answer, err
}

// Try is Send for a request that must succeed. The answer is decoded into out unless that is nil.
func (a AdminSocket) Try(method, path string, body, out any) error {
	resp, answer, err := a.Send(method, path, body)
	if err != nil {
		return err
	}
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("%s %s: answered %d: %s", method, path, resp.StatusCode, answer)
	}
	if out == nil || len(answer) == 0 {
		return nil
	}
	if err := json.Unmarshal(answer, out); err != nil {
		return fmt.Errorf("%s %s: %w in %s", method, path, err, answer)
	}
	return nil
}
