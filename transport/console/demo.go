package console

import "strings"

const demoLinkHelp = "The demo needs no password. Its sign-in link works once; for a new one, run this in another terminal:"

// Demo marks the throw-away server of `signalbox demo`.
type Demo struct {
	Command string // stands for "signalbox" in command lines, so that they reach the demo
	Tour    []TourStop
}

// TourStop is something to try, linked from every page.
type TourStop struct {
	Label string
	Path  string // below the console, without a leading slash
}

// Rehearsal marks a read-only copy of a real server.
type Rehearsal struct {
	Command string // as in Demo
}

const rehearsalLinkHelp = "Single sign-on is off in a rehearsal. For a sign-in link, run this on its machine:"

// retarget makes command lines act on a demo or a rehearsal: pasted unchanged, they would reach the machine's real server.
func (c *Console) retarget(text string) string {
	var command string
	switch {
	case c.Demo != nil:
		command = c.Demo.Command
	case c.Rehearsal != nil:
		command = c.Rehearsal.Command
	default:
		return text
	}
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		args, ok := strings.CutPrefix(line, "signalbox ")
		if ok && !strings.HasPrefix(args, "daemon ") { // a daemon has its own data directory
			lines[i] = command + " " + args
		}
	}
	return strings.Join(lines, "\n")
}

// runnable prepares what a page offers for copying.
func (c *Console) runnable(x any) any {
	if text, ok := x.(string); ok {
		return c.retarget(text)
	}
	return x
}
