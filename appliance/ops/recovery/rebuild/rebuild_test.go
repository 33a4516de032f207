package rebuild

import (
	"bytes"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/ops/recovery"
	"signalbox/appliance/server"
	"signalbox/store"
	"signalbox/transport/api/shape"
	"signalbox/transport/s3/s3test"
)

const attachment = "media/2c/f24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824"

// lost is a server with an agent, an attachment and a built-in CA, of which only kit and backups will be left.
type lost struct {
	*appliancetest.Server
	t   *testing.T
	kit *recovery.Kit
}

func withCA(c *config.Config) { c.Server.TLSMode = config.TLSInternal }

func newLost(t *testing.T, change func(*config.Config)) *lost {
	needs.Time(t)
	t.Parallel()
	s := appliancetest.Start(t, appliancetest.WithConfig(func(c *config.Config) { c.Agent.DiskFreeWarning = 0; change(c) }))
	s.Mint("web")
	a := s.RoomAgent("sender")
	req := testkit.Must(http.NewRequest("POST", s.URL()+"/agents/"+a.AgentID.String()+"/rooms/"+s.Room("plaza", a).String()+"/media",
		strings.NewReader("--b\r\nContent-Disposition: form-data; name=files; filename=a.txt\r\n\r\nhello\r\n--b--\r\n")))
	req.Header = http.Header{"Authorization": {"Bearer " + a.Token.Reveal()}, "Content-Type": {"multipart/form-data; boundary=b"}}
	testkit.NoError(t, testkit.Must(s.Client().Do(req)).Body.Close())
	s.Stop()
	withCA(s.Config)
	s.Restart()
	var kit struct{ File []byte }
	s.Do("POST", "/recovery-kit", shape.ExportRecoveryKit{Passphrase: "a long passphrase"}, 200, &kit)
	return &lost{s, t, testkit.Must(recovery.Open(bytes.NewReader(kit.File), "a long passphrase"))}
}

// newerKit dates the kit after the backups, so that a test's changes to it count.
func (l *lost) newerKit() *recovery.Kit {
	l.kit.CreatedAt = time.Now().Add(time.Minute)
	return l.kit
}

func backUp(s *appliancetest.Server) string {
	var b shape.Backup
	s.Do("POST", "/backups", nil, 201, &b)
	return b.Path
}

func (l *lost) into(dir string) Options {
	return Options{Kit: l.kit, Layout: testkit.Must(FindLayout(dir, "")), Now: time.Now(), Say: l.t.Logf, Confirm: func(Source) error { return nil }}
}

// start starts the recovered server from its files alone, and checks that it is the lost one.
func (l *lost) start(o Options) *appliancetest.Server {
	l.t.Helper()
	cfg, _, _, err := config.Load(config.LoadOptions{File: o.Config, Flags: map[string]string{"data_dir": o.DataDir}})
	testkit.NoError(l.t, err)
	s := appliancetest.Start(l.t, appliancetest.WithConfig(func(c *config.Config) { *c = *cfg }))
	var fit shape.MasterSecret
	if s.Do("POST", "/secret/check", nil, 200, &fit); !fit.Matches || s.Count("SELECT count(*) FROM agents") != 1 || contentOf(o.inData(attachment)) != "hello" {
		l.t.Errorf("the secret (%+v), the agent or the attachment is not back", fit)
	}
	for _, name := range []string{"tls/authority.key", "daemon.token"} {
		if got := contentOf(o.inData(name)); got == "" || got != l.kit.Data[name] {
			l.t.Errorf("%s is not back", name)
		}
	}
	return s
}

func TestTakesTheNewestGoodBackupOfAnotherDisk(t *testing.T) {
	disk := t.TempDir()
	onDisk := func(c *config.Config) { c.Backup.Dir, c.Agent.DiskFreeWarning = disk, 0 }
	l := newLost(t, func(c *config.Config) { onDisk(c); c.Secret.Secret = config.NewSecret(strings.Repeat("\xff ", 16)) })
	backUp(l.Server)
	good, damaged, cut := backUp(l.Server), backUp(l.Server), backUp(l.Server)
	backUp(appliancetest.Start(t, appliancetest.WithConfig(onDisk))) // a neighbour's
	content := testkit.Must(os.ReadFile(damaged))
	clear(content[len(content)/2:][:64<<10])
	testkit.NoError(t, os.WriteFile(damaged, content, 0o600), os.Truncate(cut, 50))

	l.newerKit().Host = "old-name"
	o := l.into(filepath.Join(appliancetest.ShortDir(t), "new"))
	r, err := Run(t.Context(), o)
	if err != nil || r.Source.Name != good || len(r.Skipped) != 3 || r.MissingAttachments != 0 {
		t.Fatalf("%+v: %v", r, err)
	}
	if names := l.start(o).Appliance().Authority().Names; names[0] != "old-name" {
		t.Errorf("the certificate is for %v", names)
	}

	o = l.into(appliancetest.ShortDir(t))
	o.From = filepath.Join(t.TempDir(), "moved.db")
	testkit.NoError(t, os.Rename(good, o.From))
	if r, err = Run(t.Context(), o); err != nil || r.MissingAttachments != 1 || r.Source.At.IsZero() {
		t.Errorf("without its attachments: %+v: %v", r, err)
	}
}

func TestFallsBackFromDamageButNotFromAnOutage(t *testing.T) {
	bucket := s3test.Mock(t)
	l := newLost(t, func(c *config.Config) { c.Offsite = bucket.Config() })
	good := filepath.Base(backUp(l.Server))
	l.Eventually("the first upload", func() bool { return len(bucket.Names("/backups/")) == 1 })
	first := strings.Join(bucket.Names("/databases/"), " ")
	backUp(l.Server)
	l.Eventually("the second upload", func() bool { return len(bucket.Names("/backups/")) == 2 })
	l.Stop()
	testkit.NoError(t, os.RemoveAll(l.Config.BackupDir()))
	var newest string
	for _, name := range bucket.Names("/databases/") {
		if !strings.Contains(first, name) {
			newest = name
		}
	}
	bucket.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		if !strings.HasSuffix(r.URL.Path, newest) {
			return false
		}
		w.WriteHeader(http.StatusForbidden)
		return true
	})
	o := l.into(appliancetest.ShortDir(t))
	if r, err := Run(t.Context(), o); err == nil || exists(r.Database) {
		t.Fatalf("during an outage: %+v: %v", r, err)
	}
	bucket.Intercept(nil)
	bucket.Put(newest, []byte("rubbish"))
	if r, err := Run(t.Context(), o); err != nil || !strings.HasPrefix(r.Source.Name, good) || len(r.Skipped) != 1 || !r.Claimed {
		t.Fatalf("%+v: %v", r, err)
	}
	backUp(l.start(o))
	l.Eventually("the new owner uploads", func() bool { return len(bucket.Names("/backups/")) == 3 })
}

func TestRefusesADirectoryInUse(t *testing.T) {
	l := newLost(t, func(*config.Config) {})
	backUp(l.Server)
	other := appliancetest.Start(t)
	other.Mint("precious")
	o := l.into(other.Config.DataDir)
	if _, err := Run(t.Context(), o); !store.InUse(err) {
		t.Fatalf("while it runs: %v", err)
	}
	other.Stop()
	if _, err := Run(t.Context(), o); !fault.Is(err, fault.Conflict) {
		t.Fatalf("with data: %v", err)
	}
	o.Replace = true
	declined := o
	declined.Confirm = func(Source) error { return fs.ErrClosed }
	if _, err := Run(t.Context(), declined); !errors.Is(err, fs.ErrClosed) {
		t.Fatalf("declined: %v", err)
	}
	other.Restart()
	other.Stop()
	if r, err := Run(t.Context(), o); err != nil || !strings.Contains(contentOf(r.Kept[0]), "precious") {
		t.Fatalf("the former database: %+v: %v", r, err)
	}
	l.start(o)
}

// Each run gets one step further, over what a first start on the new machine has made.
func TestCanBeCutAtEveryStep(t *testing.T) {
	l := newLost(t, func(*config.Config) {})
	backUp(l.Server)
	empty := appliancetest.Start(t, appliancetest.WithConfig(withCA))
	empty.Stop()
	o := l.into(empty.Config.DataDir)
	testkit.NoError(t, os.WriteFile(o.Config, []byte("# mine"), 0o600))
	former := map[string]string{}
	for _, name := range []string{"signalbox.db", "secret.key", "daemon.token", "tls/authority.key", ConfigFile} {
		former[name] = contentOf(o.inData(name))
	}
	for cut, finished := 1, false; !finished; cut++ {
		left := cut
		o.Now, o.Step = time.Now(), func() {
			if left--; left == 0 {
				runtime.Goexit()
			}
		}
		var running sync.WaitGroup
		var err error
		running.Go(func() { _, err = Run(t.Context(), o); finished = true })
		running.Wait()
		if testkit.NoError(t, err); finished {
			break
		}
		if !exists(o.Config) {
			t.Fatalf("after step %d, the file that may hold the operator's credentials is gone", cut)
		}
		if _, err := server.New(t.Context(), server.Options{Config: empty.Config}); err == nil || !strings.Contains(err.Error(), "unfinished") {
			t.Fatalf("a start after step %d: %v", cut, err)
		}
	}
	for name, content := range former {
		if kept, _ := filepath.Glob(o.inData(name + ".before-*")); len(kept) == 0 || contentOf(kept[0]) != content {
			t.Errorf("the former %s is not kept: %v", name, kept)
		}
	}
	l.start(o)
}

func TestRootLeavesEverythingToTheOwner(t *testing.T) {
	needs.Root(t)
	bucket := s3test.Mock(t)
	l := newLost(t, func(c *config.Config) { c.Offsite, c.Backup.LitestreamReplica = bucket.Config(), "file:///replica" })
	backUp(l.Server)
	l.Stop()
	l.newerKit().Settings["server.acme_ca_file"], l.kit.Files["server.acme_ca_file"] = "/gone/ca.pem", "a certificate"
	home := t.TempDir()
	testkit.NoError(t, os.Chown(home, 4711, 4712))
	o := l.into(filepath.Join(home, "data"))
	_, err := Run(t.Context(), o)
	testkit.NoError(t, err, filepath.Walk(o.DataDir, func(path string, info fs.FileInfo, err error) error {
		if st := info.Sys().(*syscall.Stat_t); st.Uid != 4711 || st.Gid != 4712 || info.Mode()&0o077 != 0 {
			t.Errorf("%s: %d:%d %v", path, st.Uid, st.Gid, info.Mode())
		}
		return err
	}))
	if file := o.inData(filesDir, "server.acme_ca_file"); contentOf(file) != "a certificate" || !strings.Contains(contentOf(o.Config), file) {
		t.Errorf("%s is not written and named", file)
	}
}

func TestBackupsGoOnWithoutTheOldDisk(t *testing.T) {
	l := newLost(t, func(*config.Config) {})
	file := backUp(l.Server)
	l.newerKit().Settings["backup.dir"] = filepath.Join(t.TempDir(), "gone", "backups")
	o := l.into(appliancetest.ShortDir(t))
	if _, err := Run(t.Context(), o); err == nil || !strings.Contains(err.Error(), "use a newer kit") {
		t.Fatalf("without a backup: %v", err)
	}
	o.From = file
	testkit.Must(Run(t.Context(), o))
	if made := backUp(l.start(o)); filepath.Dir(made) != o.inData("backups") {
		t.Errorf("the backup is %s", made)
	}
}
