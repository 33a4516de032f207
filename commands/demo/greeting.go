package demo

import "fmt"

// Greeting is what a terminal shows when the demo is ready. tunnel is the command that forwards its port over SSH.
func (i Info) Greeting(tunnel string) string {
	third := "Copies: one photo in " + copiedFolder + " has bit rot. Repair it."
	if !i.Archive {
		third = "Schedules: run nightly-report now.\n\nThis demo has no archive, because the archive daemon runs only on Linux."
	}
	return fmt.Sprintf(`The Signalbox demo is ready. This link signs you in once, within 15 minutes:

  %s

Things to try:
  1. Tasks: watch a shop's workers, and open a task that failed.
  2. Rooms: in %s, an agent proposes to retry a payment. Approve it.
  3. %s

Over SSH, first:  %s
Command line:     %[5]s status
A new link:       %[5]s console link

Press Ctrl-C to stop the demo and delete its data.
`, i.Link, roomName, third, tunnel, i.Command)
}
