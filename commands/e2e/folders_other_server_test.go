//go:build linux

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/daemonconfig"
	"signalbox/transport/api/shape"
)

// twoServers are a server and one that was started by mistake in another directory, at the same address.
type twoServers struct {
	machines
	mistake *process
}

func newTwoServers(t *testing.T) twoServers {
	needs.Time(t)
	t.Parallel()
	s := twoServers{machines{t, newProcess(t, buildBinary(t))}, newProcess(t, buildBinary(t))}
	s.server.start()
	s.mistake.listen = s.server.listen
	return s
}

// awaits repeats a command until it prints the text, and returns that output.
func (m machines) awaits(home, line, text string) (out string) {
	m.t.Helper()
	defer func() {
		if m.t.Failed() {
			m.t.Log(out)
		}
	}()
	testkit.Eventually(m.t, line+" to print "+text, func() bool {
		out = m.run(home, line, "")
		return strings.Contains(out, text)
	})
	return out
}

func writeRestingFile(t *testing.T, path string) {
	testkit.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	testkit.NoError(t, os.WriteFile(path, []byte(path), 0o644))
	testkit.NoError(t, os.Chtimes(path, time.Time{}, time.Now().Add(-time.Hour)))
}

// awaitsCopies has diff judge the copies of directories, once all are called safe.
func (m machines) awaitsCopies(home, copies string, dirs ...string) {
	m.t.Helper()
	var out string
	defer func() { m.t.Log(out) }()
	testkit.Eventually(m.t, "all backups to be safe", func() bool {
		out = m.run(home, "signalbox folders list --rescan --data-dir "+m.server.dir, "")
		return strings.Count(out, "copied and verified") == len(dirs)
	})
	for _, dir := range dirs {
		if out, err := exec.Command("diff", "-r", "--exclude=.archive-control", dir, copies+"/"+filepath.Base(dir)).CombinedOutput(); err != nil {
			m.t.Fatalf("%v\n%s", err, out)
		}
	}
}

// dropsUnknownRoutes has the wrong server ask for the daemons' routes, as it does when one of them changes, and remove those of the other.
func (s twoServers) dropsUnknownRoutes(home string) {
	s.t.Helper()
	files, _ := filepath.Glob(home + "/signalbox-daemon/*/daemon.toml")
	for _, file := range files {
		c := testkit.Must(daemonconfig.Load(file))
		s.awaits(home, "signalbox daemon status --json --config "+file, `"jobs":[]`) // the other server would report one as failed
		if strings.Contains(c.Name, "thesis") {
			query := shape.InventoryRequest{Scope: "routes"}
			testkit.NoError(s.t, s.mistake.target().API(s.t.Context(), "POST", "/daemons/"+c.ClientID+"/inventory", nil, query, new(any)))
			s.awaits(home, "signalbox daemon status --json --config "+file, `"state":"removed"`)
		}
	}
}

var printedAdd = regexp.MustCompile("signalbox folders add [^`\n]*")

func TestThePrintedCommandTakesDaemonsBackFromAnotherServer(t *testing.T) {
	needs.WholeSuite(t)
	for name, mistaken := range map[string]string{"a failed setup": "", "a finished setup": " --separate-disks"} {
		t.Run(name, func(t *testing.T) {
			s := newTwoServers(t)
			home, disk, dirs := s.add(), onAnotherDevice(t, s.server.dir), appliancetest.ShortDir(t)
			thesis, music, photos := dirs+"/thesis", dirs+"/music", dirs+"/photos"
			right, wrong := " --data-dir "+s.server.dir, " --data-dir "+s.mistake.dir
			add := func(dir string) string { return "signalbox folders add " + dir + " --machine desk --to " + disk }
			for _, dir := range []string{thesis, music, photos} {
				writeRestingFile(t, dir+"/old/a")
				s.run(home, add(dir)+" --separate-disks"+right, "is being backed up")
			}
			s.awaitsCopies(home, disk+"/desk", thesis, music, photos)

			s.server.stop()
			s.mistake.start()
			s.awaits(home, "signalbox status"+wrong, "another directory")
			s.run(home, add(thesis)+mistaken+wrong, "had the token of another server")
			s.run(home, add(music)+mistaken+wrong, "")
			if mistaken != "" {
				writeRestingFile(t, thesis+"/old/meanwhile")
				machines{t, s.mistake}.awaitsCopies(home, disk+"/desk", thesis, music)
			}
			s.dropsUnknownRoutes(home)
			s.mistake.stop()
			s.server.start()

			if out := s.run(home, "signalbox status"+right, ""); strings.Contains(out, "All clear") {
				t.Error(out)
			}
			s.awaits(home, "signalbox status"+right, "token is not one that the server accepts")
			list := s.awaits(home, "signalbox folders list"+right, "is refused")
			configs, _ := filepath.Glob(home + "/signalbox-daemon/desk.thesis*/daemon.toml")
			s.awaits(home, "signalbox daemon check --config "+configs[0], "the server refuses this daemon: the token")

			s.run(home, printedAdd.FindString(list)+" --machine desk"+right, "is being backed up")
			for _, dir := range []string{thesis, music, photos} {
				writeRestingFile(t, dir+"/old/b")
				writeRestingFile(t, dir+"/new/c")
			}
			s.awaitsCopies(home, disk+"/desk", thesis, music, photos)
			s.awaits(home, "signalbox status"+right, "All clear")
		})
	}
}

func TestARefusedDaemonOfAnotherMachineIsInvitedAgain(t *testing.T) {
	needs.WholeSuite(t)
	s := newTwoServers(t)
	desk, nas, disk, docs := s.add(), s.add(), onAnotherDevice(t, s.server.dir), appliancetest.ShortDir(t)+"/docs"
	setUp := func(at *process) string {
		line := "signalbox folders add " + docs + " --machine desk --separate-disks --to nas:" + disk + " --address " + at.baseURL()
		return s.follow(s.on(desk, line+" --data-dir "+at.dir), func(join string) { s.run(nas, join, "is connected") })
	}
	writeRestingFile(t, docs+"/old/a")
	setUp(s.server)
	s.awaitsCopies(desk, disk+"/desk", docs)
	s.server.stop()
	s.mistake.start()
	setUp(s.mistake)
	s.mistake.stop()
	s.server.start()

	s.awaits(desk, "signalbox folders list --data-dir "+s.server.dir, "the daemon of nas:"+disk+" is refused")
	setUp(s.server)
	writeRestingFile(t, docs+"/new/b")
	s.awaitsCopies(desk, disk+"/desk", docs)
}
