package console

import (
	"regexp"
	"strings"
	"time"

	"signalbox/appliance/archive/term"
)

// The server writes its sentences about the archive for a terminal. A page has boxes, buttons and links for what they name.

// Labels that a form has and a sentence may point to.
const (
	labelCopyBytes    = "Copy the bytes even where hard links would do"
	labelLibraryLinks = "Also give up files that have other names elsewhere"
	labelUnchecked    = "Evict even if the daemon is too old to check for edits"
	labelLeaveStopped = "Do not start torrents at the target"
	labelStart        = "Start torrents at the target even if they are stopped at the source"
	labelAcceptDrop   = "Accept torrent pieces that nobody can verify"
)

// pageTerms lists the longer of two texts that begin alike first.
var pageTerms = strings.NewReplacer(
	term.LeaveOut, "",
	term.CopyBytesByPolicy, inQuotes(labelCopyBytes),
	term.CopyBytes, inQuotes(labelCopyBytes),
	term.LibraryLinks, inQuotes(labelLibraryLinks),
	term.AllowUnchecked, inQuotes(labelUnchecked),
	term.DropPieces, inQuotes(labelAcceptDrop)+" and "+inQuotes(labelLeaveStopped),
	term.LeaveStoppedPolicy, inQuotes(labelLeaveStopped),
	term.LeaveStopped, inQuotes(labelLeaveStopped),
	term.Start, inQuotes(labelStart)+" changes that",
	term.CopyOnly, "choose Copy instead of Move",
	term.RefreshAndGiveUp, "refresh it, then choose “Give up one copy” on the page Copies",
	term.ByEviction, "on the page Copies",
	term.Refresh, "",
	term.Restore, "(“Restore” on its page)",
	term.Mend, "(“Preview mending” on the page Copies)",
	term.Scrub, "(“Read back now” on the page Copies)",
	term.RetryPolicy, "“Try again”",
	term.MendContent, "“Preview mending” on its page",
)

func inQuotes(label string) string { return "“" + label + "”" }

// namesControl finds the server under its name in the daemons' protocol, in a stored text. It goes by the words around, for a file
// or a daemon may be called control too. TestNoJobSpeaksOfControl finds the sentences that it misses.
var namesControl = regexp.MustCompile(`(?:^| )[Cc]ontrol(?:'s (?:copy|record)| (?:and the daemon|acknowledged|came back|` +
	`does not know|has (?:only|stored|confirmed)|holds|knows|runs an older|was restarted))|(?:unknown to|sequence than|that of) control\b`)

var serverForControl = strings.NewReplacer("control", "the server", "Control", "The server")

func sayServer(text string) string {
	return namesControl.ReplaceAllStringFunc(text, serverForControl.Replace)
}

var (
	quotedName  = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)
	exactAge    = regexp.MustCompile(`\b(since )?((?:\d+h)?(?:\d+m)?\d+s) ago\b`)
	mentionsJob = regexp.MustCompile(`\b[Jj]ob ([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})\b`)
)

// inPageTerms rewords a sentence about the archive. What it quotes is somebody's name for a file, and stays.
func inPageTerms(x any) string {
	var out strings.Builder
	text, from := plain(x), 0
	if daemon, ok := strings.CutSuffix(text, term.MustHaveCopy); ok && !strings.Contains(daemon, " ") {
		return "there must be a copy on " + daemon // as a sentence, it would give the daemon's name a capital
	}
	for _, m := range append(quotedName.FindAllStringIndex(text, -1), []int{len(text), len(text)}) {
		said := sayServer(pageTerms.Replace(text[from:m[0]]))
		out.WriteString(exactAge.ReplaceAllStringFunc(said, roughAge) + text[m[0]:m[1]])
		from = m[1]
	}
	return out.String()
}

// roughAge drops the seconds of a long time, which would also change a live page at every render.
func roughAge(text string) string {
	m := exactAge.FindStringSubmatch(text)
	d, err := time.ParseDuration(m[2])
	if err != nil {
		return text
	}
	if d > time.Minute {
		d = d.Truncate(time.Minute)
	}
	if m[1] != "" {
		return "for " + seconds(d.Seconds())
	}
	return seconds(d.Seconds()) + " ago"
}

// archiveProse is prose in which the id of a job leads to the job.
func archiveProse(x any) (out []phrase) {
	for _, p := range prose(x) {
		from := 0
		for _, m := range mentionsJob.FindAllStringSubmatchIndex(p.Text, -1) {
			out, from = append(out, phrase{Text: p.Text[from:m[2]]}, phrase{Job: p.Text[m[2]:m[3]]}), m[3]
		}
		p.Text = p.Text[from:]
		out = append(out, p)
	}
	return out
}

// timeOrderedID is short for an id of the archive or of rooms. These begin with their time: all of one minute share 8 characters.
func timeOrderedID(id any) string { return strings.TrimSuffix(clip(13, id), "…") }
