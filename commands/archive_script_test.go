package commands

import (
	"bytes"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/daemonhost"
	"signalbox/commands/cli"
)

// TestArchiveScripts runs testdata/archive against a real server with two real daemons, nas and attic, which are started by
// `machine start NAME`. Each sees the other's outbox. `put NAME PATH TEXT` makes a file of content, and `eventually ARG…`
// repeats a command until it succeeds, `until PATTERN ARG…` until it prints that. $NAS and $ATTIC are the directories of the machines.
func TestArchiveScripts(t *testing.T) {
	t.Parallel()
	runArchiveScripts(t, "testdata/archive", scriptCommands(), func(_, _ *appliancetest.Machine) {})
}

// runArchiveScripts runs the scripts of a directory; prepare sees the machines of each before they start.
func runArchiveScripts(t *testing.T, dir string, commands map[string]func(*testscript.TestScript, bool, []string), prepare func(nas, attic *appliancetest.Machine)) {
	type world struct {
		*appliancetest.Server
		machines map[string]*appliancetest.Machine
		roots    map[string][]daemonconfig.Root // that each has in both roles
	}
	type worldKey struct{}
	of := func(ts *testscript.TestScript) *world { return ts.Value(worldKey{}).(*world) }
	commands["machine"] = func(ts *testscript.TestScript, _ bool, args []string) {
		m := of(ts).machines[args[1]]
		switch args[0] {
		case "add":
			of(ts).machines[args[1]] = of(ts).NewMachine(args[1])
			ts.Setenv(strings.ToUpper(args[1]), of(ts).machines[args[1]].Dir)
		case "start":
			m.Start()
		case "stop":
			m.Stop()
		case "root":
			addContentRoot(ts, m, args[2])
		case "accept": // accept NAME ROOT: as `daemon accept ROOT --empty` does
			_, err := daemonhost.Accept(m.Config, args[2], true)
			ts.Check(err)
		case "list": // once, without waiting for what it is hashing
			ts.Check(of(ts).Try("POST", "/daemons/"+m.ID.String()+"/inventory", map[string]string{"scope": "resources"}, nil))
		case "role":
			giveRole(m, args[2], of(ts).roots[m.Name])
		default:
			ts.Fatalf("unknown verb %s", args[0])
		}
	}
	commands["newserver"] = func(ts *testscript.TestScript, _ bool, _ []string) { // which knows no machine
		of(ts).Server = appliancetest.Start(ts.Value(servedKey{}).(testing.TB))
		ts.Setenv("SIGNALBOX_DATA_DIR", of(ts).Config.DataDir)
	}
	commands["awaitfile"] = func(ts *testscript.TestScript, _ bool, args []string) { // awaitfile PATTERN FILE
		want := regexp.MustCompile(args[0])
		of(ts).Eventually(args[0]+" in "+args[1], func() bool {
			text, _ := os.ReadFile(ts.MkAbs(args[1])) // it may not exist yet
			return want.Match(text)
		})
	}
	commands["put"] = func(ts *testscript.TestScript, _ bool, args []string) {
		of(ts).machines[args[0]].Put(appliancetest.ContentRoot, args[1], []byte(args[2]))
	}
	commands["now"] = func(ts *testscript.TestScript, _ bool, args []string) { // now VARIABLE
		ts.Setenv(args[0], time.Now().UTC().Format(time.RFC3339Nano))
	}
	commands["eventually"] = func(ts *testscript.TestScript, _ bool, args []string) {
		of(ts).Eventually("signalbox "+args[0], func() bool { return scriptRun(ts, args) == cli.ExitOK })
	}
	commands["until"] = func(ts *testscript.TestScript, _ bool, args []string) {
		want := regexp.MustCompile(args[0])
		of(ts).Eventually(args[0], func() bool {
			var out bytes.Buffer
			return scriptRunTo(ts, args[1:], &out, &out) == cli.ExitOK && want.Match(out.Bytes())
		})
	}
	testscript.Run(t, testscript.Params{
		Dir:  dir,
		Cmds: commands,
		Setup: func(env *testscript.Env) error {
			w := &world{Server: appliancetest.Start(env.T().(testing.TB)), roots: map[string][]daemonconfig.Root{}}
			nas := w.NewMachine("nas")
			w.machines = map[string]*appliancetest.Machine{"nas": nas, "attic": w.NewMachine("attic", appliancetest.SeesOutboxOf(nas))}
			appliancetest.SeesOutboxOf(w.machines["attic"])(nas)
			prepare(nas, w.machines["attic"])
			env.Values[worldKey{}], env.Values[servedKey{}] = w, env.T()
			env.Setenv("SIGNALBOX_DATA_DIR", w.Config.DataDir)
			env.Setenv("URL", w.URL())
			for name, m := range w.machines {
				env.Setenv(strings.ToUpper(name), m.Dir)
				w.roots[name] = m.Config.Roots
			}
			return nil
		},
	})
}

// giveRole is `machine role NAME ROLE`: from its next start on the daemon has that role, and only the roots that it needs.
func giveRole(m *appliancetest.Machine, role string, roots []daemonconfig.Root) {
	needless := map[string]daemonconfig.RootKind{"source": daemonconfig.Receive, "target": daemonconfig.Outbox}[role]
	m.Config.Role = role
	m.Config.Roots = slices.DeleteFunc(slices.Clone(roots), func(r daemonconfig.Root) bool { return r.Kind == needless })
}

// addContentRoot is `machine root NAME ID`: from its next start on the daemon also serves the directory ID.
func addContentRoot(ts *testscript.TestScript, m *appliancetest.Machine, id string) {
	ts.Check(os.Mkdir(m.Path(id, ""), 0o755))
	m.Config.Roots = append(m.Config.Roots, daemonconfig.Root{ID: id, Kind: daemonconfig.Content, Path: m.Path(id, "")})
}
