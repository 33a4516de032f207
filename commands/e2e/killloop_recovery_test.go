package e2e

import (
	"bytes"
	"context"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/s3/s3test"
)

// withPassphrase is a command that knows the data directory and the kit's passphrase, and nothing else.
func (p *process) withPassphrase(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, p.binary, append(args, "--data-dir", p.dir)...)
	cmd.Env, cmd.Stdin = []string{}, strings.NewReader("a long passphrase\n")
	return cmd
}

// prints runs such a command, which must succeed and print the text.
func (p *process) prints(text string, args ...string) {
	p.t.Helper()
	if out, err := p.withPassphrase(p.t.Context(), args...).CombinedOutput(); err != nil || !bytes.Contains(out, []byte(text)) {
		p.t.Fatalf("%v: %v; want %q in:\n%s", args, err, text, out)
	}
}

func (p *process) saveKit() string {
	p.t.Helper()
	kit := filepath.Join(p.t.TempDir(), "kit.age")
	p.prints("saved", "recovery-kit", "save", kit)
	return kit
}

func (p *process) backUpTo(bucket *s3test.Server) {
	p.t.Helper()
	before := len(bucket.Names("/backups/"))
	p.prints(".db", "backups", "create")
	testkit.Eventually(p.t, "the backup is off-site", func() bool { return len(bucket.Names("/backups/")) > before })
}

func TestStatusAsksForTheRecoveryKit(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	p := newProcess(t, buildBinary(t))
	p.start()
	p.prints("share the database's disk", "status")
	if p.withPassphrase(t.Context(), "recovery-kit", "save", filepath.Join(p.dir, "missing", "kit.age")).Run() == nil {
		t.Error("a kit was saved to a missing directory")
	}
	p.prints("not saved yet", "status")
	p.prints("daemon.token", "recovery-kit", "show", p.saveKit())
	p.stop()
	p.args = []string{"--log-level=debug"}
	p.start()
	p.prints(`"kit":"current"`, "status", "--json")
	p.stop()
	p.env = s3test.Mock(t).Env()
	p.start()
	p.prints("out of date", "status")
	p.prints("the recovery kit cannot open new backups", "status")
	p.prints(`"backups_on_same_disk":true`, "status", "--json") // until a backup has arrived
	p.stop()
}

// After a kill the directory either refuses to start or is whole, and another run finishes it.
func TestKillLoopRecovery(t *testing.T) {
	t.Parallel()
	bucket, old := s3test.Mock(t), newProcess(t, buildBinary(t))
	old.env, old.args = bucket.Env(), []string{"--agent-disk-free-warning=0"}
	old.start()
	old.mint("survivor")
	kit := old.saveKit()
	old.backUpTo(bucket)
	old.kill(0)
	testkit.NoError(t, os.RemoveAll(old.dir))

	var span time.Duration // of the first run, which is not killed
	for round := range 1 + fewerKills(t) {
		p := newProcess(t, old.binary)
		has := func(name string) bool { _, err := os.Stat(filepath.Join(p.dir, name)); return err == nil }
		cmd := p.withPassphrase(t.Context(), "recover", kit, "--yes")
		talk := testkit.Must(cmd.StderrPipe())
		testkit.NoError(t, cmd.Start())
		testkit.Must(talk.Read(make([]byte, 1))) // the download begins
		if begun := time.Now(); round == 0 {
			testkit.NoError(t, cmd.Wait())
			span = time.Since(begun)
		} else {
			<-time.After(rand.N(span))
			_, _ = cmd.Process.Kill(), cmd.Wait()
		}
		if has("recovering") {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			out, _ := p.withPassphrase(ctx, "serve", "--listen", p.listen).CombinedOutput()
			if cancel(); !bytes.Contains(out, []byte("unfinished")) {
				t.Fatalf("a start in between: %s", out)
			}
		}
		if has("recovering") || round == 0 {
			p.prints("everything acknowledged after", "recover", kit, "--yes")
		}
		p.start()
		p.prints("survivor", "agents", "list")
		p.prints("", "secret", "check")
		p.backUpTo(bucket) // it has the settings and owns the bucket
		p.stop()
	}
}
