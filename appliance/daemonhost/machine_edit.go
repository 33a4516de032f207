package daemonhost

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"signalbox/appliance/archive"
	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/kit/fsync"
)

// MovedTo returns the member whose mark is at a directory and no longer at its own, or nil.
func (m Machine) MovedTo(d archive.Directory, isDestination bool) *Member {
	owner := OwnerOf(d.Path)
	if there := m.Member(d); there != nil && there.IsAllowed {
		return nil
	}
	return m.FindMember(func(member Member) bool {
		return member.IsAllowed && member.ClientID == owner && (member.Destination != "") == isDestination && !member.HasDirectory()
	})
}

// Move rewrites the configuration for another path. The client ID stays, which tells the server that it is the same directory.
// TakeOver must come before the daemon's next start.
func (m Member) Move(to archive.Directory) error {
	return m.rewrite(func(text string) string {
		set := func(key, was, value string) {
			text = assignment(key, was).ReplaceAllLiteralString(text, key+" = "+strconv.Quote(value))
		}
		set("name", m.Name, to.DaemonName())
		set("destination", m.Directory.Path, to.Path)
		set("id", m.Directory.RootID(), to.RootID())
		for _, r := range m.Roots {
			if below, inside := strings.CutPrefix(r.Path+"/", m.Directory.Path+"/"); inside {
				set("path", r.Path, filepath.Join(to.Path, below))
			}
		}
		return text
	}, func(now Member) bool { return now.Directory == to })
}

// Before is the command that runs before each backup of its directory.
func (m Member) Before() string {
	for _, r := range m.Roots {
		if r.ID == m.RootID() {
			return r.Before
		}
	}
	return ""
}

var beforeLine = regexp.MustCompile(`(?m)^before *=.*`)

// SetBefore changes that command from the daemon's next start on.
func (m Member) SetBefore(command string) error {
	var quoted strings.Builder
	encoder := json.NewEncoder(&quoted) // unlike Go's, all its escapes are TOML's
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(command); err != nil {
		return err
	}
	line := "before = " + strings.TrimSpace(quoted.String())
	return m.rewrite(func(text string) string {
		if beforeLine.MatchString(text) {
			return beforeLine.ReplaceAllLiteralString(text, line)
		}
		return assignment("id", m.RootID()).ReplaceAllStringFunc(text, func(id string) string { return id + "\n" + line })
	}, func(now Member) bool { return now.Before() == command })
}

func assignment(key, value string) *regexp.Regexp {
	return regexp.MustCompile(`(?m)^` + key + ` *= *` + regexp.QuoteMeta(strconv.Quote(value)))
}

// rewrite edits the file's text, so that a user's comments and settings stay. It saves only a result that reads back as intended.
func (m Member) rewrite(edit func(string) string, isIntended func(Member) bool) error {
	was, err := os.ReadFile(m.File())
	if err != nil {
		return err
	}
	text := []byte(edit(string(was)))
	if c, err := daemonconfig.Parse(text, m.File(), filepath.Dir(m.File())); err == nil {
		if d, ok := DirectoryOf(c); ok && isIntended(Member{Config: c, Directory: d}) {
			return fsync.Replace(m.File(), text)
		}
	}
	return fmt.Errorf("%s was left as it is: it cannot be changed unless each value is on one line, in double quotes", m.File())
}
