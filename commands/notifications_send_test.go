package commands

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/commands/cli"
)

// TestNotificationsSend: a script's text reaches a service, and the exit code is the service's verdict.
func TestNotificationsSend(t *testing.T) {
	t.Parallel()
	ntfy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch body, _ := io.ReadAll(r.Body); string(body) {
		case "Disks\n\nvoll: é":
			fmt.Fprint(w, `{"id":"1"}`)
		case "refused":
			w.WriteHeader(http.StatusBadRequest)
		}
	}))
	t.Cleanup(ntfy.Close)
	data := appliancetest.ShortDir(t)
	serveForTest(t, data)
	for _, c := range []struct {
		line, stdin string
		code        int
		says        string
	}{
		{"channels create ops --kind service --url-file -", "\ufeffntfy://" + ntfy.Listener.Addr().String() + "/t?scheme=http\r\n", cli.ExitOK, "created"},
		{"send ops - --subject Disks --wait --timeout 2m", "\ufeffvoll: é\r\n", cli.ExitOK, "is delivered"},
		{"send ops refused --wait --timeout 2m", "", cli.ExitFailed, "answered 400"},
		{"send ops unconfirmed --wait --timeout 1s", "", cli.ExitTimeout, "still pending"},
		{"send ops later --json", "", cli.ExitOK, `"state":"pending"`},
		{"send ops -", strings.Repeat("😀", 10001), cli.ExitUsage, "1..10000 characters"},
		{"send ops -", "\n", cli.ExitUsage, "blank"},
		{"send ops -", "caf\xe9", cli.ExitUsage, "UTF-8"},
		{"send nobody text", "", cli.ExitNotFound, "nobody"},
		{"channels disable ops", "", cli.ExitOK, "disabled"},
		{"send ops text", "", cli.ExitConflict, "disabled"},
		{"channels create m --kind email --host m.test --from a@m.test --to b@m.test --ehlo box", "", cli.ExitUsage, "--ehlo: must be a full"},
	} {
		var out strings.Builder
		code := Execute(t.Context(), strings.Fields("notifications "+c.line),
			cli.Stdio{In: strings.NewReader(c.stdin), Out: &out, Err: &out, Env: []string{"SIGNALBOX_DATA_DIR=" + data}}, cli.Assets{})
		if code != c.code || !strings.Contains(out.String(), c.says) {
			t.Errorf("%s: exit code %d: %s", c.line, code, &out)
		}
	}
}

func TestNotificationsSendDeliversTheLongestText(t *testing.T) {
	t.Parallel()
	longest := strings.Repeat("😀", 10000)
	webhook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var got struct{ Text string }
		if err := json.NewDecoder(r.Body).Decode(&got); err != nil || got.Text != longest {
			t.Errorf("the webhook received %d of %d bytes: %v", len(got.Text), len(longest), err)
		}
	}))
	t.Cleanup(webhook.Close)
	run := commandsOnNewServer(t)
	run("notifications channels create ops --kind webhook --url "+webhook.URL, "")
	run("notifications send ops - --wait --timeout 2m", longest)
}
