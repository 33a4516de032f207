//go:build interop

package e2e

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// TestInteropRelay has two real daemons reach the server through the proxies of deploy/ and nothing else, and moves a file over
// a relayed route. Each daemon is killed on the way.
func TestInteropRelay(t *testing.T) {
	t.Parallel()
	binary := buildBinary(t)
	for name, start := range map[string]func(*proxied){"nginx": (*proxied).startNginx, "caddy": (*proxied).startCaddy} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newProxied(t, binary)
			start(p)
			a := &archiveLoop{t: t, control: p.server, nas: p.daemon("nas"), vault: p.daemon("vault")}
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			await := func(what string, done func() bool) {
				for !done() {
					if pause(ctx); ctx.Err() != nil {
						t.Fatalf("no %s\n%s\n%s", what, a.nas.tail(), a.vault.tail())
					}
				}
			}
			content := make([]byte, 12<<20)
			rand.Read(content)
			if err := errors.Join(os.Mkdir(a.nas.path("content", "film"), 0o755), os.WriteFile(a.nas.path("content", "film/reel"), content, 0o644)); err != nil {
				t.Fatal(err)
			}
			await("route", func() bool { // until both daemons have registered
				status, _ := a.ask("POST", "/routes", map[string]any{"name": "way", "kind": "relayed", "source": a.nas.id(), "target": a.vault.id(),
					"source_root": "nas-outbox", "target_root": "vault-receive", "bandwidth": 4 << 20}, nil)
				if status == 422 {
					t.Fatal("the route is refused")
				}
				return status == 201
			})
			c := &archiveCase{name: "film"}
			await("job", func() bool { return a.begin(ctx, c) })
			for i, d := range []*daemonProcess{a.vault, a.nas} {
				await("payload", func() bool {
					files, _ := filepath.Glob(a.vault.path("receive", "jobs/*/payload/*"))
					if len(files) == 0 {
						return a.look(c)
					}
					info, err := os.Stat(files[0])
					return err == nil && info.Size() > int64(i+1)*4<<20
				})
				d.kill(0)
				d.start()
			}
			await("end of the job", func() bool { return a.look(c) })
			if got, err := os.ReadFile(a.vault.path("content", "film/reel")); c.state != "completed" || !bytes.Equal(got, content) {
				t.Errorf("the job is %s; %d bytes, %v", c.state, len(got), err)
			}
		})
	}
}

// daemon starts a daemon that knows only the proxy.
func (p *proxied) daemon(name string) *daemonProcess {
	d := newDaemonProcess(p.t, p.server, name, nil, "--control", fmt.Sprintf("wss://localhost:%d/daemon/v2", p.port),
		"--ca-file", filepath.Join(p.dir, "cert.pem"), "--listen", "off")
	d.start()
	return d
}
