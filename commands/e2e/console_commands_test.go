//go:build linux

package e2e

import (
	"bytes"
	"cmp"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/browser"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/sample"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/api/shape"
)

// pageCommand says what the command lines that begin with some words have to do.
type pageCommand struct {
	words string

	printsRows  bool   // the names that the page lists
	printsTitle bool   // the page's title
	prints      string // a pattern
	audits      string // the action that it adds to the audit log

	typed      string // at the terminal; the default answers a confirmation
	piped      string // in place of a terminal
	mayEndWith string // a pattern that explains an exit code other than 0, such as a state that is not well

	prepare func(*sample.Shop)
	subject string // the page of the thing to act on, where the first one will not do
}

// shopTerminal is a shell on the machine of the sample shop.
type shopTerminal struct {
	shop   *sample.Shop
	binary string
	blanks *strings.Replacer // the words in capitals that a user has to replace; nothing else is changed
}

func newShopTerminal(t *testing.T, shop *sample.Shop) shopTerminal {
	serviceURL := filepath.Join(t.TempDir(), "service.url")
	testkit.NoError(t, os.WriteFile(serviceURL, []byte("ntfy://"+strings.TrimPrefix(shop.URL, "http://")+"/topic"), 0o600))
	return shopTerminal{shop, buildBinary(t), strings.NewReplacer(" TASK", " billing.charge", " QUEUE", " mail", " WHY", " checked",
		" EMAIL", " "+sample.BenEmail, " NAME", " another", " SOURCE", " nas", " TARGET", " attic", " FILE", " "+serviceURL,
		"BROKER", "redis+socket://"+shop.DataDir+"/absent.sock")}
}

// removeOperator makes the rooms like those that a user has made.
func removeOperator(shop *sample.Shop) {
	var rooms []shape.Named
	shop.Call("GET", "/rooms", nil, &rooms)
	for _, r := range rooms {
		var detail shape.RoomDetail
		shop.Call("GET", "/rooms/"+r.ID, nil, &detail)
		shop.Call("DELETE", "/rooms/"+r.ID+"/people/"+detail.You.PersonID, nil, nil)
	}
}

// TestEquivalentCommandsDoWhatTheirPagesSay pastes the command of each page that an admin can reach into a shell on the server.
func TestEquivalentCommandsDoWhatTheirPagesSay(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	s, shop := sample.Start(t)
	shop.Fill("full")
	removeOperator(shop)
	terminal := newShopTerminal(t, shop)
	ada := browser.Enter(t, shop, s.URL()+"/console", nil, "ada")
	ada.Thorough = true

	paths := pathsByCommand(t, ada.Tour())
	for _, c := range pageCommands {
		if len(paths[c.words]) == 0 {
			t.Errorf("no page prints `signalbox %s`", c.words)
		}
		for _, path := range paths[c.words] {
			if c.prepare != nil {
				c.prepare(shop)
			}
			if c.subject != "" {
				path = ada.Get(c.subject).Path + "/" + filepath.Base(path)
			}
			page := ada.Get(path) // earlier commands have changed the state
			if !isCommand(page.Equivalent(), c.words) {
				t.Errorf("%s no longer prints `signalbox %s`: move it up in pageCommands", path, c.words)
				continue
			}
			terminal.check(t, c, page)
		}
	}
}

func TestOperatorIsToldHowToPostInAUsersRoom(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	_, shop := sample.Start(t)
	shop.FillRooms()
	removeOperator(shop)
	terminal := newShopTerminal(t, shop)
	for line, input := range map[string]pageCommand{
		"signalbox rooms say support hello":     {},
		"signalbox rooms chat support":          {piped: "hello\n"},
		"signalbox rooms chat support --last 0": {typed: "hello\n\x04"},
	} {
		if output, _ := terminal.run(t, line, input); !strings.Contains(output, "not a member") || !strings.Contains(output, "--as EMAIL") {
			t.Errorf("%s: %s", line, output)
		}
	}
}

func isCommand(line, words string) bool { return strings.HasPrefix(line+" ", "signalbox "+words+" ") }

var flagName = regexp.MustCompile(` --[a-z-]+`)

// pathsByCommand has a page for each route and set of flags. Of a command that changes something it has one for each route.
func pathsByCommand(t *testing.T, pages []*browser.Page) map[string][]string {
	paths, seen := map[string][]string{}, map[string]bool{}
	for _, p := range pages {
		line := p.Equivalent()
		if line == "" {
			continue
		}
		i := slices.IndexFunc(pageCommands, func(c pageCommand) bool { return isCommand(line, c.words) })
		if i < 0 {
			t.Errorf("%s prints `%s`: say in pageCommands what that does", p.Path, line)
			continue
		}
		c := pageCommands[i]
		kind := p.Route + " " + c.words
		if c.audits == "" {
			kind += strings.Join(flagName.FindAllString(line, -1), "")
		}
		if !seen[kind] {
			seen[kind] = true
			paths[c.words] = append(paths[c.words], p.Path)
		}
	}
	return paths
}

func (s shopTerminal) check(t *testing.T, c pageCommand, page *browser.Page) {
	line := s.blanks.Replace(page.Equivalent())
	before := s.lastAudited(c.audits)
	output, code := s.run(t, line, c)
	complain := func(problem string) { t.Errorf("%s: `%s` %s:\n%.1500s", page.Path, line, problem, output) }
	if code != 0 && (c.mayEndWith == "" || !regexp.MustCompile(c.mayEndWith).MatchString(output)) {
		complain("fails")
		return
	}
	for _, name := range c.namesOn(page) {
		if !strings.Contains(output, name) {
			complain("does not show " + name)
			break
		}
	}
	if !regexp.MustCompile(c.prints).MatchString(output) {
		complain("does not print " + c.prints)
	}
	if c.audits != "" && s.lastAudited(c.audits) == before {
		complain("does not add " + c.audits + " to the audit log")
	}
}

// namesOn returns what the command has to show of the page.
func (c pageCommand) namesOn(page *browser.Page) (names []string) {
	if c.printsRows {
		for _, row := range page.RowNames() {
			names = append(names, strings.Split(row, " · ")...)
		}
	}
	if c.printsTitle {
		names = append(names, strings.TrimPrefix(page.Title(), "Connect "))
	}
	return names
}

// lastAudited is the id of the newest entry with an action.
func (s shopTerminal) lastAudited(action string) string {
	if action == "" {
		return ""
	}
	var newest shape.Page[shape.AuditEntry]
	s.shop.Call("GET", "/audit?limit=1&outcome=allow&action_prefix="+action, nil, &newest)
	if len(newest.Items) == 0 {
		return ""
	}
	return newest.Items[0].ID
}

// run gives the line to a shell in an empty directory.
func (s shopTerminal) run(t *testing.T, line string, c pageCommand) (output string, code int) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var out bytes.Buffer
	cmd := exec.CommandContext(ctx, "sh", "-c", "exec "+line)
	cmd.Dir = t.TempDir()
	cmd.Env = []string{"HOME=" + cmd.Dir, "PATH=" + filepath.Dir(s.binary) + ":" + os.Getenv("PATH"), "SIGNALBOX_DATA_DIR=" + s.shop.DataDir}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(c.piped), &out, &out
	if c.piped == "" {
		cmd.Stdin = terminalWith(t, s.blanks.Replace(cmp.Or(c.typed, "y\n")))
	}
	if err := cmd.Run(); cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return out.String(), cmd.ProcessState.ExitCode()
}
