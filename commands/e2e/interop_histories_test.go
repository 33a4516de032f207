//go:build interop

package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/ops/backup"
	"signalbox/transport/s3/s3test"
)

// TestInteropHistories loses production after a second server has written to its bucket.
func TestInteropHistories(t *testing.T) {
	t.Parallel()
	bucket := s3test.Real(t)
	for name, play := range map[string]func(*installation){"drill": afterADrill, "clone": besideAClone, "image": besideADiskImage} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := &installation{t: t, bucket: bucket, prefix: name, litestream: "--litestream=" + buildLitestream(t)}
			w.production = newProcess(t, buildBinary(t))
			testkit.NoError(t, os.WriteFile(filepath.Join(w.production.dir, "recovered.toml"), fmt.Appendf(nil,
				"[agent]\ndisk_free_warning = 0\n[backup]\nlitestream_replica = 's3://%s/%s/replica'\n"+
					"[offsite]\nbucket = %[1]q\nprefix = %q\nendpoint = %q\naccess_key_id = %q\nsecret_access_key = %q\n",
				bucket.Bucket, name, bucket.Endpoint, bucket.AccessKeyID, bucket.SecretAccessKey), 0o600))
			w.production.start()
			w.kit = w.production.saveKit()
			w.backUp(w.production)
			w.change(w.production, "common")
			play(w)
		})
	}
}

func afterADrill(w *installation) {
	p, drill := w.production, w.recovered()
	w.change(drill, "junk")
	p.prints("taken over", "backups", "take-over", "--yes")
	w.change(p, "precious")
	w.lose(p, drill)
	p = w.recovered()
	w.has(p, "precious", "junk")

	// The next drill leaves the newest data, and nobody takes over.
	drill = w.recovered()
	p.prints("", "projects", "create", "never-sent")
	p.prints("", "backups", "create") // which makes it check the claims
	w.alerts(p, "Another server has taken over")
	drill.prints("", "projects", "create", "junk")
	w.backUp(drill)
	w.lose(p, drill)
	w.has(w.recovered("--history", w.historyOf(p)), "precious", "junk")
}

func besideAClone(w *installation) {
	p, clone := w.production, w.copied()
	w.change(p, "precious")
	p.stop() // or it would stop the clone's backups, sooner or later
	clone.start()
	w.change(clone, "junk")
	w.backUp(clone)
	p.start()
	for _, each := range []*process{p, clone} {
		w.alerts(each, "Another server uploads under this one's claim")
	}
	w.lose(p, clone)
	p = w.recovered("--history", w.historyOf(p))
	w.has(p, "precious", "junk")

	w.lose(p)
	w.has(w.recovered(), "precious", "junk") // the choice is remembered
}

// besideADiskImage has a clone that cannot know that it is one, and so writes to production's replica.
func besideADiskImage(w *installation) {
	p, clone := w.production, w.copied()
	for _, name := range []string{"offsite.json", "litestream.json"} {
		path := filepath.Join(clone.dir, name)
		content := strings.ReplaceAll(string(testkit.Must(os.ReadFile(path))), backup.HomeOf(p.dir), backup.HomeOf(clone.dir))
		testkit.NoError(w.t, os.WriteFile(path, []byte(content), 0o600))
	}
	clone.start()
	w.change(clone, "junk")
	w.change(p, "precious")
	w.alerts(p, "Another server uploads under this one's claim")
	w.change(clone, "more-junk")
	w.lose(p, clone)
	w.has(w.recovered("--history", w.historyOf(p)), "precious", "junk")
}

type installation struct {
	t                       *testing.T
	bucket                  *s3test.Server
	production              *process
	prefix, kit, litestream string
}

// copied is a snapshot of production while that runs.
func (w *installation) copied() *process {
	p, clone := w.production, newProcess(w.t, w.production.binary)
	testkit.NoError(w.t, p.cmd.Process.Signal(syscall.SIGSTOP))
	onHost(w.t, "rsync", "-a", "--no-specials", "--exclude=serve.log", p.dir+"/", clone.dir)
	testkit.NoError(w.t, p.cmd.Process.Signal(syscall.SIGCONT))
	return clone
}

func (w *installation) backUp(p *process) {
	manifests := func() int {
		return len(slices.DeleteFunc(w.bucket.Names("/backups/"), func(name string) bool { return !strings.HasPrefix(name, w.prefix) }))
	}
	before := manifests()
	p.prints(".db", "backups", "create")
	testkit.Eventually(w.t, "the backup is off-site", func() bool { return manifests() > before })
}

// change creates a project, and replicates until that has arrived.
func (w *installation) change(p *process, project string) {
	p.prints("", "projects", "create", project)
	before := len(w.bucket.Names(w.prefix + "/replica"))
	cmd := p.withPassphrase(w.t.Context(), "backups", "replicate", w.litestream)
	cmd.Stderr = w.t.Output()
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	testkit.NoError(w.t, cmd.Start())
	wait := sync.OnceValue(cmd.Wait)
	w.t.Cleanup(func() { _ = wait() })
	testkit.Eventually(w.t, "Litestream writes", func() bool { return len(w.bucket.Names(w.prefix+"/replica")) > before })
	testkit.NoError(w.t, cmd.Cancel(), wait()) // it sends the rest as it stops
}

func (w *installation) alerts(p *process, text string) {
	testkit.Eventually(w.t, text, func() bool {
		out, _ := p.cli("status", "--json")
		return bytes.Contains(out, []byte(text))
	})
}

func (w *installation) lose(all ...*process) {
	for _, p := range all {
		p.kill(0)
		testkit.NoError(w.t, os.RemoveAll(p.dir))
	}
}

func (w *installation) recovered(args ...string) *process {
	w.t.Helper()
	p := newProcess(w.t, w.production.binary)
	p.prints("recovered", append([]string{"recover", w.kit, w.litestream, "--yes", "--take-over"}, args...)...)
	p.start()
	return p
}

// historyOf wants recover to refuse, and to list the server's history as one of several.
func (w *installation) historyOf(server *process) string {
	w.t.Helper()
	p := newProcess(w.t, server.binary)
	cmd := p.withPassphrase(w.t.Context(), "recover", w.kit, w.litestream, "--yes", "--json")
	out, _ := cmd.Output()
	var listed struct{ Histories []struct{ ID, Server string } }
	testkit.NoError(w.t, json.Unmarshal(out, &listed))
	_, absent := os.Stat(filepath.Join(p.dir, "signalbox.db"))
	i := slices.IndexFunc(listed.Histories, func(h struct{ ID, Server string }) bool { return strings.Contains(h.Server, server.dir) })
	if cmd.ProcessState.ExitCode() != 5 || absent == nil || len(listed.Histories) < 2 || i < 0 {
		w.t.Fatalf("%v: %s", cmd.ProcessState, out)
	}
	return listed.Histories[i].ID
}

func (w *installation) has(p *process, project, not string) {
	w.t.Helper()
	out := testkit.Must(p.cli("projects", "list"))
	if !bytes.Contains(out, []byte(project)) || bytes.Contains(out, []byte(not)) {
		w.t.Fatalf("want %s and not %s:\n%s", project, not, out)
	}
}
