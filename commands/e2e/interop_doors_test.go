//go:build interop

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/browser"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// TestInteropDoors pastes the console's lines for an MCP host, a NAS and a torrent client into a terminal that knows nothing of the
// server, which signs its own certificate.
func TestInteropDoors(t *testing.T) {
	t.Parallel()
	r := &rig{t: t, dir: appliancetest.ShortDir(t), server: newProcess(t, buildBinary(t))}
	r.server.args, r.server.scheme = []string{"--server-tls=internal"}, "https"
	r.server.start()
	var link map[string]any
	(&proxied{t: t, server: r.server}).cli(&link, "console", "link")
	media := filepath.Join(r.dir, "my films")
	if err := os.MkdirAll(media, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(media, "holiday.mkv"), []byte("two weeks at the sea"), 0o600); err != nil {
		t.Fatal(err)
	}
	client := clienttest.Real(t, clienttest.Transmission, clienttest.Options{Suite: clienttest.Debian13})
	concert := []byte("two hours of song")
	if err := os.WriteFile(filepath.Join(client.Downloads, "concert.mkv"), concert, 0o600); err != nil {
		t.Fatal(err)
	}
	client.Seed(t, clienttest.Untracked(torrenttest.Options{Version: torrenttest.V1, Name: "concert.mkv", Single: true, Private: true},
		[]torrenttest.Entry{{Data: concert}}), clienttest.Torrent{Stopped: true})
	env := []string{"HOME=" + r.dir, "PATH=" + filepath.Dir(r.server.binary) + ":" + os.Getenv("PATH")}
	given := map[string]any{"link": link["link"], "media": media, "pictures": os.Getenv("SIGNALBOX_SCREENSHOTS"),
		"client": map[string]string{"url": client.URL, "user": client.Username, "password": client.Password}}
	browser.Run(t, "doors.js", given, browser.Favours{
		"paste": func(args []string) any { // lines, and what is typed at their prompt
			// The daemon would listen for other daemons on all addresses of this machine.
			cmd := exec.CommandContext(t.Context(), "sh", "-c", strings.Replace(args[0], "daemon join ", "daemon join --listen off ", 1))
			cmd.Env, cmd.Dir, cmd.Stdin = env, r.dir, terminalWith(t, args[1]+"\n")
			out, err := cmd.CombinedOutput()
			if err != nil {
				t.Errorf("%s\n%v: %s", args[0], err, out)
			}
			return string(out)
		},
		"start": func(args []string) any {
			r.startDaemon("nas", "sh", env, "-c", args[0])
			return nil
		},
	})
}
