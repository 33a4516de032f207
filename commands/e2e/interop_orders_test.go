//go:build interop

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/browser"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/api/shape"
)

// gatedDeploy logs each start, and ends with the exit status that the test leaves in a file.
const gatedDeploy = `echo "$ROOM_ARGS" >> deploys
echo "uploading $ROOM_ARGS" > "$ROOM_PROGRESS"
until [ -s "end-$ROOM_ARGS" ]; do sleep 0.1; done
status=$(cat "end-$ROOM_ARGS")
[ "$status" = 0 ] && echo "$ROOM_ARGS is live" || echo "no such tag" >&2
exit "$status"`

func TestInteropOrdersOnPhones(t *testing.T) {
	t.Parallel()
	r := newRunnerRig(t)
	for _, name := range []string{"Ana", "Ben"} {
		var user shape.Named
		r.api("POST", "/people", nil, map[string]any{"name": name, "email": name + "@example.org", "password": "seven green lanterns"}, &user)
		r.api("POST", r.room+"/people", nil, map[string]any{"person_ids": []string{user.ID}}, nil)
	}
	r.run("bot", gatedDeploy, "--verb", "deploy VERSION")
	end := func(status string) func([]string) any {
		return func(version []string) any {
			testkit.NoError(t, os.WriteFile(filepath.Join(r.dir, "end-"+version[0]), []byte(status), 0o600))
			return nil
		}
	}
	given := map[string]any{"base": r.server.baseURL() + "/console", "room": r.room, "pictures": os.Getenv("SIGNALBOX_SCREENSHOTS")}
	browser.Run(t, "room-orders.js", given, browser.Favours{
		"log":    func([]string) any { return strings.Fields(r.file("deploys")) },
		"finish": end("0"),
		"fail":   end("3"),
		"chatter": func([]string) any {
			for i := range 120 {
				r.say(fmt.Sprint("small talk ", i), "")
			}
			return nil
		},
	})
}
