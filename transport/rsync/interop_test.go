//go:build interop

package rsync_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon/work"
	"signalbox/appliance/archive/files/arrival"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/archive/files/copyfile"
	"signalbox/appliance/archive/files/layout"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/appliance/kit/clock"
	"signalbox/transport/rsync"
	"signalbox/transport/rsync/rsynctest"
)

const mib = 1 << 20

// rig is an outbox behind an sshd, and a client whose key is confined to it. The client's paths are as odd as can be.
type rig struct {
	*rsynctest.Server
	t                  *testing.T
	key                rsync.Key
	line               string // for authorized_keys
	outbox, home, here string
}

func newRig(t *testing.T) *rig {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	testkit.NoError(t, err)
	r := &rig{Server: rsynctest.Serve(t, l), t: t, outbox: t.TempDir(), home: filepath.Join(t.TempDir(), `it's "%h" $HOME: *`)}
	r.here, r.key = filepath.Join(r.home, "job"), rsync.Key{Name: "seedbox", File: filepath.Join(r.home, "-a key")}
	testkit.NoError(t, os.MkdirAll(r.here, 0o700))
	testkit.NoError(t, r.key.Generate(t.Context()))
	r.line, err = r.key.AuthorizedLine(t.Context())
	testkit.NoError(t, err)
	r.line = strings.Replace(r.line, "OUTBOX", r.outbox, 1)
	r.Authorize(r.line)
	return r
}

func (r *rig) put(name string, content []byte) string {
	file := filepath.Join(r.outbox, "jobs/j", name)
	testkit.NoError(r.t, os.MkdirAll(filepath.Dir(file), 0o700))
	testkit.NoError(r.t, os.WriteFile(file, content, 0o444))
	return file
}

func (r *rig) pull(ctx context.Context, p rsync.Pull) error {
	c := rsync.New(filepath.Join(r.home, "ssh"), []rsync.Key{r.key})
	defer c.Close()
	p.Login, p.From, p.To, p.MaxBytes = r.Login, "jobs/j", r.here, 1<<40
	return c.Pull(ctx, p)
}

func (r *rig) got(name string) []byte {
	content, err := os.ReadFile(filepath.Join(r.here, name))
	testkit.NoError(r.t, err)
	return content
}

func TestInteropRsyncGoesOnWhereItBrokeOff(t *testing.T) {
	r := newRig(t)
	files := map[string][]byte{"payload/1": torrenttest.Bytes(1, mib), "payload/2": torrenttest.Bytes(2, 6*mib), "payload/3": nil, "aux/-e $(x)\n*": []byte("odd")}
	var p rsync.Pull
	for name, content := range files {
		r.put(name, content)
		p.Names = append(p.Names, name)
	}
	r.put("payload/unlisted", nil)
	r.Limit.Store(4 * mib)
	if err := r.pull(t.Context(), p); backend.CodeOf(err) != pb.ErrorCode_ERROR_CODE_TRANSFER_INTERRUPTED {
		t.Fatalf("a cut: %v", err)
	}
	begun := r.got("payload/2")
	if len(begun) == 0 || len(begun) == 6*mib || !bytes.HasPrefix(files["payload/2"], begun) {
		t.Fatalf("%d bytes are left, or they are not the file's beginning", len(begun))
	}
	before, told := r.Sent.Load(), map[string]bool{}
	p.Progress = func(name string) { told[name] = true }
	testkit.NoError(t, r.pull(t.Context(), p))
	for name, content := range files {
		if !bytes.Equal(r.got(name), content) {
			t.Errorf("%q differs", name)
		}
	}
	if sent, missing := r.Sent.Load()-before, int64(6*mib-len(begun)); sent > missing+64<<10 {
		t.Errorf("%d bytes were sent for %d that were missing", sent, missing)
	}
	if !told["payload/2"] || told["payload/1"] {
		t.Errorf("progress: %v", told)
	}
	if left, _ := os.ReadDir(filepath.Join(r.here, "payload")); len(left) != 3 {
		t.Errorf("in the directory: %v", left)
	}
}

func TestInteropRsyncKeepsHolesAndDoesNotSendThem(t *testing.T) {
	r := newRig(t)
	want := make([]byte, 48*mib)
	f, err := os.OpenFile(r.put("payload/1", nil)+"0", os.O_CREATE|os.O_WRONLY, 0o600)
	testkit.NoError(t, err)
	for _, at := range []int{8 * mib, 24 * mib} {
		copy(want[at:], torrenttest.Bytes(byte(at/mib), mib))
		_, err = f.WriteAt(want[at:at+mib], int64(at))
		testkit.NoError(t, err)
	}
	testkit.NoError(t, errors.Join(f.Truncate(48*mib), f.Close()))
	p := rsync.Pull{Names: []string{"payload/10"}, Sparse: true}
	r.Limit.Store(mib + mib/2)
	if r.pull(t.Context(), p) == nil || len(r.got("payload/10")) == len(want) || !bytes.HasPrefix(want, r.got("payload/10")) {
		t.Fatal("a cut does not leave the file's beginning")
	}
	before, missing := r.Sent.Load(), int64(len(want)-len(r.got("payload/10")))
	testkit.NoError(t, r.pull(t.Context(), p))
	st, err := os.Stat(filepath.Join(r.here, "payload/10"))
	testkit.NoError(t, err)
	used, sent := st.Sys().(*syscall.Stat_t).Blocks*512, r.Sent.Load()-before
	if !bytes.Equal(r.got("payload/10"), want) || used > 2*mib+mib/4 || sent > 2*mib+mib/4 {
		t.Errorf("2 MiB of data differ, or take %d bytes on the disk, and %d on the wire for the last %d", used, sent, missing)
	}
}

func TestInteropRsyncWithAFreeKeyAndALimit(t *testing.T) {
	r := newRig(t)
	r.key.Outbox = r.outbox
	line, err := r.key.AuthorizedLine(t.Context())
	testkit.NoError(t, err)
	r.Authorize(line)
	content, limit, begun := torrenttest.Bytes(4, mib/2), copyfile.NewBucket(clock.System(), mib/2), time.Now()
	c := rsync.New(filepath.Join(r.home, "ssh"), []rsync.Key{r.key})
	defer c.Close()
	var jobs sync.WaitGroup
	for _, name := range []string{"1", "2", "3"} {
		r.put(name, content)
		jobs.Go(func() {
			err := c.Pull(t.Context(), rsync.Pull{Login: r.Login, From: "jobs/j", To: r.here, Names: []string{name}, MaxBytes: mib, Limit: limit})
			if got, _ := os.ReadFile(filepath.Join(r.here, name)); err != nil || !bytes.Equal(got, content) {
				t.Errorf("%s differs: %v", name, err)
			}
		})
	}
	jobs.Wait()
	// Load can only make it slower.
	if took := time.Since(begun); took < 2800*time.Millisecond {
		t.Errorf("three jobs of a second's worth each took %v", took)
	}
}

func TestInteropRsyncToAShareThatRefusesChmod(t *testing.T) {
	r := newRig(t)
	r.here = t.TempDir()
	beneathtest.MountFUSE(t, r.here, beneathtest.NoChmod)
	r.put("payload/1", []byte("x"))
	if err := r.pull(t.Context(), rsync.Pull{Names: []string{"payload/1"}}); err != nil || string(r.got("payload/1")) != "x" {
		t.Error(err)
	}
	r.put("payload/2", []byte("y"))
	if err := r.pull(t.Context(), rsync.Pull{Names: []string{"payload/2", "payload/missing"}}); err == nil {
		t.Error("a missing file went unnoticed")
	}
}

func TestInteropRsyncSaysWhatToDo(t *testing.T) {
	t.Parallel()
	command := func(text string) func(*rig) {
		return func(r *rig) { r.Authorize(strings.Replace(r.line, "rrsync -ro "+r.outbox, text, 1)) }
	}
	for name, c := range map[string]struct {
		spoil      func(*rig)
		code, says string
	}{
		"host key":   {func(r *rig) { r.Login.HostKey = rsynctest.NewKey(r.t, filepath.Join(r.home, "other")) }, "HOST_KEY_MISMATCH", "--ssh-host-key"},
		"not let in": {func(r *rig) { r.Authorize("") }, "PERMISSION_DENIED", "authorized_keys"},
		"open key":   {func(r *rig) { testkit.NoError(r.t, os.Chmod(r.key.File, 0o644)) }, "PERMISSION_DENIED", "cannot use the key seedbox"},
		"no key":     {func(r *rig) { r.Login.KeyRef = "other" }, "NOT_FOUND", "only seedbox"},
		"hangs up":   {func(r *rig) { r.Limit.Store(1) }, "TRANSFER_INTERRUPTED", "Connection "}, // closed, or a broken pipe
		"elsewhere":  {func(r *rig) { command("rrsync -ro " + r.t.TempDir())(r) }, "UNAVAILABLE", "does not lead to the source's outbox"},
		"write only": {func(r *rig) { command("rrsync -wo " + r.outbox)(r) }, "UNAVAILABLE", "rrsync -ro"},
		"no rrsync":  {command("/nowhere/rrsync"), "UNSUPPORTED", "install rsync"},
		"locked out": {command("echo account suspended >&2"), "TRANSFER_INTERRUPTED", "(account suspended)"},
		"nologin":    {command("/usr/sbin/nologin"), "UNSUPPORTED", "/bin/sh"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.put("payload/1", []byte("x"))
			c.spoil(r)
			d := backend.Detail(r.pull(t.Context(), rsync.Pull{Names: []string{"payload/1"}}))
			if d.Code.String() != "ERROR_CODE_"+c.code || !strings.Contains(d.Message, c.says) {
				t.Errorf("%v: %s", d.Code, d.Message)
			}
		})
	}
}

// TestInteropRsyncEndsWithItsCaller stops the wire, so that nothing but the caller's end can end rsync and ssh.
func TestInteropRsyncEndsWithItsCaller(t *testing.T) {
	if home := os.Getenv("SIGNALBOX_TEST_PULL_HOME"); home != "" {
		r := &rig{Server: &rsynctest.Server{Login: &pb.RsyncEndpoint{}}, t: t, home: home, here: filepath.Join(home, "job"), key: rsync.Key{File: filepath.Join(home, "-a key")}}
		_, err := fmt.Sscanf(os.Getenv("SIGNALBOX_TEST_PULL_LOGIN"), "%q %d %q %q", &r.Login.Host, &r.Login.Port, &r.Login.User, &r.Login.HostKey)
		testkit.NoError(t, err)
		t.Fatal(r.pull(t.Context(), rsync.Pull{Names: []string{"payload/1"}}))
	}
	t.Parallel()
	for _, how := range []string{"cancelled", "killed"} {
		t.Run(how, func(t *testing.T) {
			r := newRig(t)
			r.put("payload/1", torrenttest.Bytes(5, 2*mib))
			stands := make(chan struct{})
			r.AtLimit = func() { close(stands); <-t.Context().Done() }
			r.Limit.Store(mib)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			ended := make(chan error, 1)
			if how == "cancelled" {
				go func() { ended <- r.pull(ctx, rsync.Pull{Names: []string{"payload/1"}}) }()
			} else {
				cmd := exec.CommandContext(ctx, os.Args[0], "-test.run=^TestInteropRsyncEndsWithItsCaller$")
				cmd.Env = append(os.Environ(), "SIGNALBOX_TEST_PULL_HOME="+r.home,
					fmt.Sprintf("SIGNALBOX_TEST_PULL_LOGIN=%q %d %q %q", r.Login.Host, r.Login.Port, r.Login.User, r.Login.HostKey))
				go func() { ended <- cmd.Run() }()
			}
			select {
			case <-stands:
			case err := <-ended:
				t.Fatal(err)
			}
			if n := workingIn(r.home); n < 2 {
				t.Fatalf("%d programs are at work", n)
			}
			cancel()
			<-ended
			r.put("payload/2", nil)
			testkit.NoError(t, r.pull(t.Context(), rsync.Pull{Names: []string{"payload/2"}}))
			if n := workingIn(r.here); n > 0 {
				t.Errorf("%d programs could still write when the next one began", n)
			}
			// Shorter than ssh's own patience with a silent server.
			for deadline := time.Now().Add(20 * time.Second); workingIn(r.home) > 0; <-time.After(20 * time.Millisecond) {
				if time.Now().After(deadline) {
					t.Fatalf("%d programs live on", workingIn(r.home))
				}
			}
		})
	}
}

// workingIn counts the processes whose directory lies below dir.
func workingIn(dir string) (n int) {
	all, _ := os.ReadDir("/proc")
	for _, p := range all {
		if _, err := strconv.Atoi(p.Name()); err == nil {
			if at, _ := os.Readlink("/proc/" + p.Name() + "/cwd"); strings.HasPrefix(at, dir) {
				n++
			}
		}
	}
	return n
}

// TestInteropRsyncTrustsOnlyWhatIsKnown goes on from what a lost power or another way may have left.
func TestInteropRsyncTrustsOnlyWhatIsKnown(t *testing.T) {
	r := newRig(t)
	right, wrong := torrenttest.Bytes(6, mib), torrenttest.Bytes(7, mib)
	left := [][]byte{right, wrong, wrong[:1000], nil, append(wrong[:mib:mib], 0)}
	testkit.NoError(t, os.Mkdir(filepath.Join(r.here, "payload"), 0o700))
	var files []arrival.File
	for i, content := range left {
		files = append(files, arrival.File{Name: "payload/" + strconv.Itoa(i), Bytes: mib, Data: mib, SHA256: fmt.Sprintf("%x", sha256.Sum256(right))})
		r.put(files[i].Name, right)
		testkit.NoError(t, os.WriteFile(filepath.Join(r.here, files[i].Name), content, 0o600))
	}
	root, err := beneath.Open(r.home, beneath.Options{})
	testkit.NoError(t, err)
	defer root.Close()
	var whole int
	var bytesDone int64
	var had [2]int64 // before the first login, and before the second
	dir, err := arrival.Open(t.Context(), arrival.Options{Root: root, Dir: "job", Files: files, Keep: func(context.Context, []byte) error { return nil },
		Progress: func(files int, logical, _ int64) {
			whole, bytesDone = files, logical
			if n := r.Logins.Load(); n < 2 {
				had[n] = logical
			}
		}})
	testkit.NoError(t, err)
	defer dir.Close()
	c := rsync.New(filepath.Join(r.home, "ssh"), []rsync.Key{r.key})
	defer c.Close()
	const cut = 3 * mib
	r.Limit.Store(cut)
	_, err = c.Carry(t.Context(), &work.Delivery{JobDir: "j", Begin: func(work.ReadFunc) (*arrival.Dir, error) { return dir, nil },
		Route: &pb.Route{Source: &pb.RouteEndpoint{Endpoint: &pb.RouteEndpoint_Rsync{Rsync: r.Login}}}})
	testkit.NoError(t, err)
	for _, f := range files {
		if !bytes.Equal(r.got(f.Name), right) {
			t.Errorf("%s differs", f.Name)
		}
	}
	if whole != 5 || bytesDone != 5*mib || r.Logins.Load() != 2 || had[0] != mib {
		t.Errorf("progress says %d files and %d bytes after %d logins, and %d bytes before them", whole, bytesDone, r.Logins.Load(), had[0])
	}
	if sent, missing := r.Sent.Load()-cut, 5*mib-had[1]; sent > missing+128<<10 {
		t.Errorf("after the cut %d bytes were sent for %d that were missing", sent, missing)
	}
}

func TestInteropRsyncBringsArtifactsUnderEitherName(t *testing.T) {
	for _, aux := range []string{layout.Aux, layout.AuxOnWindows} {
		t.Run(aux, func(t *testing.T) {
			r := newRig(t)
			r.put(aux+"/metainfo", []byte("torrent"))
			disk := t.TempDir()
			beneathtest.NewUSB(t, beneathtest.NTFS).Plug(disk)
			root := testkit.Must(beneath.Open(disk, beneath.Options{}))
			defer root.Close()
			dir := testkit.Must(arrival.Open(t.Context(), arrival.Options{Root: root, Dir: "job", Progress: func(int, int64, int64) {},
				Files: []arrival.File{{Name: layout.Metainfo, Bytes: 7, Data: 7}}}))
			defer dir.Close()
			c := rsync.New(filepath.Join(r.home, "ssh"), []rsync.Key{r.key})
			defer c.Close()
			_, err := c.Carry(t.Context(), &work.Delivery{JobDir: "j", Begin: func(work.ReadFunc) (*arrival.Dir, error) { return dir, nil },
				Route: &pb.Route{Source: &pb.RouteEndpoint{Endpoint: &pb.RouteEndpoint_Rsync{Rsync: r.Login}}}})
			testkit.NoError(t, err)
			if got, err := root.ReadFile(layout.OnDisk(root, "job", layout.Metainfo), 7); string(got) != "torrent" || !dir.Whole(0) {
				t.Errorf("got %q, %v", got, err)
			}
		})
	}
}
