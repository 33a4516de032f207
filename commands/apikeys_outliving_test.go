package commands

import (
	"net/http"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"
)

// scriptRegister is `register KEY NAME`: a room agent registers itself with a registration key.
func scriptRegister(ts *testscript.TestScript, _ bool, args []string) {
	body := `{"name":"` + args[1] + `","integration_profile":{"connection_model":"always_on"}}`
	req, err := http.NewRequest(http.MethodPost, ts.Getenv("URL")+"/agents", strings.NewReader(body))
	ts.Check(err)
	req.Close = true
	req.Header.Set("Authorization", "Bearer "+args[0])
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	ts.Check(err)
	ts.Check(resp.Body.Close())
	if resp.StatusCode/100 != 2 {
		ts.Fatalf("register %s: %s", args[1], resp.Status)
	}
}
