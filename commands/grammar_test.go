package commands

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/spf13/cobra"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/sample"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/commands/cli"
)

// A guess counts if it runs the command that was wanted, or if the refusal names that command.
func TestGuessesWorkOrNameTheRightCommand(t *testing.T) {
	t.Parallel()
	checkGuesses(t, "testdata/guesses.txt", 45)
	checkGuesses(t, "testdata/guesses_first_hour.txt", 50)
}

func checkGuesses(t *testing.T, file string, atLeast int) {
	t.Helper()
	data, work := appliancetest.Start(t).Config.DataDir, t.TempDir()
	if err := os.CopyFS(work, fstest.MapFS{"docs/a.txt": {Data: []byte("a letter")}}); err != nil {
		t.Fatal(err)
	}
	var guesses, missed []string
	for line := range strings.Lines(string(testkit.Must(os.ReadFile(file)))) {
		typed, wanted, isGuess := strings.Cut(line, "|")
		if !isGuess {
			continue
		}
		ctx, interrupt := context.WithCancel(t.Context())
		var out bytes.Buffer
		talk := impatient{interrupt: interrupt} // at a terminal, where every question is declined
		o := cli.NewOptions(cli.Stdio{In: strings.NewReader(""), InIsTerminal: true, IsTerminal: true, Out: &out, Err: &talk,
			Env: []string{"SIGNALBOX_DATA_DIR=" + data, "SIGNALBOX_SERVER_LISTEN=127.0.0.1:0"}}, cli.Assets{})
		execute(ctx, o, strings.Fields(strings.ReplaceAll(typed, " ./", " "+work+"/")))
		interrupt()
		leads := namedCommands(talk.String())
		if o.Running != nil && !isGroup(o.Running) {
			leads = append(leads, pathOf(o.Running))
		}
		guesses = append(guesses, typed)
		if !slices.ContainsFunc(strings.Split(strings.TrimSpace(wanted), ", "), func(want string) bool { return slices.Contains(leads, want) }) {
			missed = append(missed, strings.TrimSpace(typed)+": "+talk.String())
		}
	}
	t.Logf("%d of %d; missed:\n%s", len(guesses)-len(missed), len(guesses), strings.Join(missed, "\n"))
	if len(guesses) != 50 || len(guesses)-len(missed) < atLeast {
		t.Errorf("%s: want %d of 50", file, atLeast)
	}
}

// impatient is a stderr whose user presses Ctrl-C when a command offers that.
type impatient struct {
	bytes.Buffer
	interrupt func()
}

func (w *impatient) Write(text []byte) (int, error) {
	if bytes.Contains(text, []byte("press Ctrl-C")) {
		w.interrupt()
	}
	return w.Buffer.Write(text)
}

// namedCommands are the commands and flags that a refusal points to.
func namedCommands(talk string) (named []string) {
	if m := regexp.MustCompile(`(?:for "signalbox ?([a-z ]*)")?; did you mean ([^?` + "`" + `]*)\?`).FindStringSubmatch(talk); m != nil {
		for lead := range strings.SplitSeq(m[2], ", or ") {
			if whole, ok := strings.CutPrefix(lead, "signalbox "); ok {
				named = append(named, whole)
			} else {
				named = append(named, strings.TrimSpace(m[1]+" "+lead))
			}
		}
	}
	for _, m := range regexp.MustCompile("`signalbox ([a-z -]*)").FindAllStringSubmatch(talk, -1) {
		named = append(named, strings.TrimSpace(m[1]))
	}
	if m := regexp.MustCompile(`required flag.*\nRun 'signalbox ([a-z ]*) --help'`).FindStringSubmatch(talk); m != nil {
		named = append(named, m[1])
	}
	return named
}

func TestEachRuleNamesACommand(t *testing.T) {
	t.Parallel()
	for typed, want := range map[string]string{
		"list schedules":          "schedules list",
		"nodes ls":                "daemons list",
		"requeue x --frob":        "tasks retry, or jobs retry, or notifications retry",
		"throughput":              "trends",
		"taks list":               "tasks list",
		"jobs stalled":            "list --state stalled",
		"copies unsafe":           "list --unsafe",
		"apikeys delete ci --yes": "revoke",
		"daemons run":             "signalbox daemon run",
		"daemon list":             "status, or signalbox daemons list",
		"users passwd":            "password",
		"superuser create me":     "users create",
		"reset-password":          "users password",
		"watch redis://127.0.0.1": "brokers set --events, or rooms tail, or jobs watch",
		"forget --keep-last 3":    "folders remove, or daemons forget",
		"daemon invite":           "signalbox daemons invite",
		"notifications add":       "channels create, or rules create",
		"rooms bots":              "signalbox roomagents",
		"jobs 7d2a":               "show JOB",
		"tasks --failed":          "--state failure",
		"tasks list failed":       "--state failure",
		"jobs list -n 5":          "--limit",
		"jobs list --limt 5":      "--limit",
		"serve --public-url x":    "--server-public-url",
	} {
		if code, _, stderr := executeWithoutEnv(t, strings.Fields(typed)...); code != cli.ExitUsage || !strings.Contains(stderr, "did you mean "+want+"?") {
			t.Errorf("%s: exit code %d, want %q: %s", typed, code, want, stderr)
		}
	}
	if _, _, stderr := executeWithoutEnv(t, "restore", "latest", "--target", "out"); !strings.Contains(stderr, "signalbox versions restore PATH") {
		t.Errorf("restore as in restic: %s", stderr)
	}
	for _, typed := range []string{"jobs stop --help", "help jobs stop"} {
		if code, _, stderr := executeWithoutEnv(t, strings.Fields(typed)...); code != cli.ExitOK || !strings.Contains(stderr, "did you mean cancel?") {
			t.Errorf("%s: exit code %d: %s", typed, code, stderr)
		}
	}
}

func TestVocabularyLeadsToWhatExists(t *testing.T) {
	t.Parallel()
	root := Tree()
	ours := func(table []meaning) (words []string) {
		for _, m := range table {
			words = append(words, strings.Split(m.ours, ", ")...)
		}
		return words
	}
	for _, line := range append(ours(topics), commonCommands...) {
		root.InitDefaultHelpCmd()
		if cmd, rest, err := root.Find(strings.Fields(line)); err != nil || cmd.ParseFlags(rest) != nil || cmd.Flags().NArg() > 0 {
			t.Errorf("%q is not a command", line)
		}
	}
	verbs, flags := ours(nearVerbs), ours(nearFlags)
	walk(root, func(cmd *cobra.Command) {
		verbs = slices.DeleteFunc(verbs, func(verb string) bool { return verb == cmd.Name() })
		flags = slices.DeleteFunc(flags, func(flag string) bool { return cmd.Flag(flag) != nil })
		for _, alias := range cmd.Aliases {
			if child(cmd.Parent(), alias) != cmd || cmd.Parent() == root && meaningsOf(topics, alias) != nil {
				t.Errorf("%s: %s has another meaning", cmd.CommandPath(), alias)
			}
		}
	})
	if len(verbs)+len(flags) > 0 {
		t.Errorf("no command has the verbs %q or the flags %q", verbs, flags)
	}
}

func TestOneGrammar(t *testing.T) {
	t.Parallel()
	root := Tree()
	for typed, want := range map[string]string{
		"tasks": "tasks list", "--project p task --state failure": "tasks list", "agents --revoked --json": "agents list",
		"disk": "disk show", "notifications channel": "notifications channels list", "tasks --help": "tasks", "versions": "versions",
		"dead-letters": "dead-letters", "dead-letters --engine celery": "dead-letters list",
		"tasks --json frob": "tasks", "copies --unsafe frob": "copies", "backup": "backup",
		"policy add": "policies create", "folders create": "folders add", "routes delete": "routes remove", "schedule rm": "schedules delete",
		"rooms remove": "rooms remove", "rooms delete": "rooms delete", "rooms rm": "rooms", "rooms add": "rooms",
		"people get": "users show", "agents mint": "agents create", "copies mend": "copies repair", "roomagents add": "roomagents register",
	} {
		if cmd, _, _ := root.Find(spellOut(root, strings.Fields(typed))); pathOf(cmd) != want {
			t.Errorf("%s runs %s, want %s", typed, pathOf(cmd), want)
		}
	}
}

func TestHelpIsShortUnlessAllIsAskedFor(t *testing.T) {
	t.Parallel()
	commands, flags := regexp.MustCompile(`(?m)^  [a-z-]+ +[A-Z]`), regexp.MustCompile(`(?m)^  (-\w,|   ) --`)
	count := func(lines *regexp.Regexp, args ...string) int {
		_, help, _ := executeWithoutEnv(t, args...)
		own, _, _ := strings.Cut(help, "Global Flags:")
		return len(lines.FindAllString(own, -1))
	}
	if short, all := count(commands, "--help"), count(commands, "help", "--all"); short > 25 || short < 20 || all != len(topCommands) {
		t.Errorf("%d commands, and %d of %d with --all", short, all, len(topCommands)) // help stands in for exit-codes
	}
	short, all := count(flags, "serve", "--help"), count(flags, "help", "--all", "serve")
	if short > 15 || short < 14 || all < 150 || count(flags, "serve", "--help", "--all") != all {
		t.Errorf("%d flags of serve, and %d with --all", short, all)
	}
	for typed, want := range map[string]string{
		"--help": "more commands: signalbox help --all\n", "help serve": "more flags: signalbox help --all serve\n",
		"__complete confo": "conformance\t", "__complete help confo": "conformance\t", "__complete serve --store-r": "--store-readers\t",
	} {
		if _, out, _ := executeWithoutEnv(t, strings.Fields(typed)...); !strings.Contains(out, want) {
			t.Errorf("%s lacks %q:\n%s", typed, want, out)
		}
	}
}

// Each noun lists the sample data, and takes back the states and the ids of its table.
func TestWhatAListPrintsIsAcceptedBack(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	s, shop := sample.Start(t)
	shop.Fill("full")
	l := &linked{T: t, s: s}
	states, ids := 0, 0
	walk(Tree(), func(noun *cobra.Command) {
		list := listOf(noun)
		if list == nil || list.Name() != "list" || list.ValidateRequiredFlags() != nil {
			return
		}
		path := strings.Fields(pathOf(noun))
		if noun.Name() == "copies" { // it waits for inventories, which the sample's daemons never send
			return
		}
		table := l.cli(cli.Stdio{IsTerminal: true}, path...)
		for _, state := range column(table, "STATE") {
			if list.Flag("state") == nil {
				break
			}
			states++
			if filtered := l.cli(cli.Stdio{IsTerminal: true}, append(path, "--state", state)...); !slices.Contains(column(filtered, "STATE"), state) {
				t.Errorf("%s --state %q leaves out the rows of that state:\n%s", path, state, filtered)
			}
		}
		if show := child(noun, "show"); show != nil && requiredArgs(show) == 1 {
			cells := slices.Concat(column(table, "ID"), column(table, strings.Fields(show.Use)[1]))
			cells = slices.DeleteFunc(cells, func(cell string) bool { return strings.Contains(cell, " ") }) // RULE is a sentence
			for _, id := range cells[:min(len(cells), 3)] {
				ids++
				l.cli(cli.Stdio{}, append(path, "show", id)...)
				if _, isUUID := cli.FullID(id); isUUID {
					l.cli(cli.Stdio{}, append(path, "show", cli.ShortID(id))...)
				}
			}
		}
	})
	if states < 10 || ids < 15 {
		t.Errorf("%d states and %d ids are too few to be those of every list", states, ids)
	}
}

// column returns the different cells below a heading.
func column(table, heading string) (cells []string) {
	lines := strings.Split(table, "\n")
	at := strings.Index("  "+lines[0]+"  ", "  "+heading+"  ")
	for _, line := range lines[1:] {
		if row := []rune(line); at >= 0 && at < len(row) {
			if cell, _, _ := strings.Cut(string(row[at:]), "  "); cell != "" && !slices.Contains(cells, cell) {
				cells = append(cells, cell)
			}
		}
	}
	return cells
}

func TestDaemonFindsItsConfiguration(t *testing.T) {
	needs.Linux(t)
	t.Parallel()
	home := appliancetest.ShortDir(t)
	run := func(service string, want int, says string, args ...string) {
		t.Helper()
		var talk bytes.Buffer
		stdio := cli.Stdio{Out: &talk, Err: &talk, Env: []string{"HOME=" + home}, InstalledDaemon: service}
		if code := Execute(t.Context(), append([]string{"daemon"}, args...), stdio, cli.Assets{}); code != want || !strings.Contains(talk.String(), says) {
			t.Errorf("%v: exit code %d, want %d and %q: %s", args, code, want, says, &talk)
		}
	}
	create := func(dir string) string {
		file := filepath.Join(home, dir, "daemon.toml")
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		run("", cli.ExitOK, "", "init", "--config", file, "--control", "wss://box.test/daemon/v2", "--name", "nas", "--content", t.TempDir())
		return file
	}
	run("", cli.ExitUsage, "no daemon is set up", "status")
	service := create("etc")
	run(service, cli.ExitUnreachable, "using "+service, "status")
	nas := create("signalbox-daemon/nas")
	run("", cli.ExitUnreachable, "using "+nas, "status")
	run(service, cli.ExitUsage, "signalbox daemon status --config "+service+"\n  signalbox daemon status --config "+nas, "status")
	run(service, cli.ExitUnreachable, filepath.Dir(nas), "status", "--config", nas)
}
