// Package guide runs the commands of a page of the manual and compares their output with what the page shows.
// docs/dev/contributing.md describes how to write such a page.
package guide

import (
	"regexp"
	"strconv"
	"strings"
)

// A step is a command with the output that the page shows, or a file that the reader is asked to write.
type step struct {
	line       int
	command    string
	exit       int
	background bool
	file       string
	text       []string // the output, or the file's content
}

var (
	fileTitle    = regexp.MustCompile(`title="([^"]+)"`)
	otherMachine = regexp.MustCompile(`^[a-z]+\$ `)
	exits        = regexp.MustCompile(`\s+# exits (\d+)$`)
	keepsRunning = regexp.MustCompile(`\s+(&|&\s+#.*|# keeps running)$`)
)

func parse(page string) []*step {
	var (
		steps         []*step
		current       *step
		fence, indent string
	)
	for i, line := range strings.Split(page, "\n") {
		if trimmed := strings.TrimLeft(line, " "); strings.HasPrefix(trimmed, "```") {
			current = nil
			if fence != "" {
				fence, indent = "", ""
				continue
			}
			fence, indent = trimmed, strings.TrimSuffix(line, trimmed)
			if title := fileTitle.FindStringSubmatch(fence); title != nil {
				current = &step{line: i + 1, file: title[1]}
				steps = append(steps, current)
			}
			continue
		}
		line = strings.TrimPrefix(line, indent)
		switch {
		case fence == "```console" && strings.HasPrefix(line, "$ "):
			current = &step{line: i + 1, command: line[2:]}
			steps = append(steps, current)
		case current == nil:
		case fence == "```console" && otherMachine.MatchString(line):
			current = nil
		case strings.HasSuffix(current.command, `\`):
			current.command += "\n" + line
		default:
			current.text = append(current.text, line)
		}
	}
	for _, s := range steps {
		if code := exits.FindStringSubmatch(s.command); code != nil {
			s.exit, _ = strconv.Atoi(code[1])
		}
		s.background = keepsRunning.MatchString(s.command)
		s.command = keepsRunning.ReplaceAllString(s.command, "")
	}
	return steps
}
