package console

import (
	"regexp"
	"slices"
	"strings"
	"time"
)

// The server writes its sentences about the archive for a terminal. A page has boxes, buttons and links for what they name.

// Labels that a form has and a sentence may point to.
const (
	labelCopyBytes    = "Copy the bytes even where hard links would do"
	labelLibraryLinks = "Also give up files that have other names elsewhere"
	labelLeaveStopped = "Do not start torrents at the target"
	labelStart        = "Start torrents at the target even if they are stopped at the source"
	labelAcceptDrop   = "Accept torrent pieces that nobody can verify"
)

// pageTerms lists the longer of two texts that begin alike first.
var pageTerms = strings.NewReplacer(
	" (--leave-out, leave_out)", "",
	"--copy (policies.stage_methods: copy_sparse)", "“"+labelCopyBytes+"”",
	"--copy", "“"+labelCopyBytes+"”",
	"--allow-library-links", "“"+labelLibraryLinks+"”",
	"DROP: --accept-drop --leave-stopped", "“"+labelAcceptDrop+"” and “"+labelLeaveStopped+"”",
	"--leave-stopped, activation LEAVE_STOPPED", "“"+labelLeaveStopped+"”",
	"--leave-stopped", "“"+labelLeaveStopped+"”",
	"--start starts it", "“"+labelStart+"” changes that",
	"copy without --evict-after", "choose Copy instead of Move",
	"use signalbox jobs refresh with --evict-after", "refresh it, then choose “Give up one copy” on the page Copies",
	"with signalbox jobs evict", "on the page Copies",
	" (signalbox jobs refresh)", "",
	"(signalbox jobs restore)", "(“Restore” on its page)",
	"(signalbox copies mend)", "(“Preview mending” on the page Copies)",
	"(signalbox copies scrub)", "(“Read back now” on the page Copies)",
	"`signalbox policies retry NAME`", "“Try again”",
	"`signalbox copies mend CONTENT`", "“Preview mending” on its page",
	"The released copy is", "The copy that was given up is",
	"The preflight checks", "The job checks",
	"assign_job", "“Take the job”",
	"cancel_job", "“Cancel the job”",
	"close_job", "“Close the job”",
	"reconcile_job", "“Agree on where the job stands”",
	"request_job_snapshot", "“Report the job”",
)

// namesControl finds the server under its name in the daemons' protocol. It goes by the words around, for a file or a daemon may
// be called control too.
var namesControl = regexp.MustCompile(`(?:^| )[Cc]ontrol(?:'s (?:copy|record)| (?:and (?:a|the) daemon|acknowledged|came back|cannot|` +
	`does not know|has (?:only|stored|confirmed)|holds|knows|runs an older|was restarted))|(?:unknown to|sequence than|that of) control\b`)

var serverForControl = strings.NewReplacer("control", "the server", "Control", "The server")

func sayServer(text string) string {
	return namesControl.ReplaceAllStringFunc(text, serverForControl.Replace)
}

// sayStep calls a step as the list of steps on a job's page does.
func sayStep(text string) string {
	m := namesStep.FindStringSubmatch(text)
	return strings.TrimPrefix(m[1], "execute_step ") + "“" + jobStepLabels[strings.ToLower(m[2])] + "”"
}

var (
	quotedName  = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)
	exactAge    = regexp.MustCompile(`\b(since )?((?:\d+h)?(?:\d+m)?\d+s) ago\b`)
	namesStep   = regexp.MustCompile(`\b(execute_step |[Ss]tep )(STAGE|TRANSFER|MATERIALIZE|VERIFY|COMMIT|RELEASE|PURGE|RESTORE)\b`)
	wantsCopy   = regexp.MustCompile(`^(\S+) must have a copy$`) // as a sentence, it would give the daemon's name a capital
	mentionsJob = regexp.MustCompile(`\b[Jj]ob ([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})\b`)
)

// inPageTerms rewords a sentence about the archive. What it quotes is somebody's name for a file, and stays.
func inPageTerms(x any) string {
	var out strings.Builder
	text, from := wantsCopy.ReplaceAllString(plain(x), "there must be a copy on $1"), 0
	for _, m := range append(quotedName.FindAllStringIndex(text, -1), []int{len(text), len(text)}) {
		said := namesStep.ReplaceAllStringFunc(sayServer(pageTerms.Replace(text[from:m[0]])), sayStep)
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

// onlyInforms reports the one warning that every plain directory gets. Shown as such, it would teach people to skip the others.
func onlyInforms(warning string) bool {
	return strings.HasPrefix(warning, "the content belongs to no torrent")
}

// timeOrderedID is short for an id of the archive or of rooms. These begin with their time: all of one minute share 8 characters.
func timeOrderedID(id any) string { return strings.TrimSuffix(clip(13, id), "…") }

var advisedCommand = regexp.MustCompile("`signalbox\\s(daemons show|routes test|jobs explain|jobs retry|jobs restore|jobs cancel) ([0-9a-f-]{36})`")

// adviseOnPage points a job's advice to the pages and buttons that do what its commands do.
func (v *visit) adviseOnPage(w *why) {
	w.Advice = advisedCommand.ReplaceAllStringFunc(inPageTerms(w.Advice), func(line string) string {
		m := advisedCommand.FindStringSubmatch(line)
		area, _, _ := strings.Cut(m[1], " ")
		if label, ok := map[string]string{"daemons show": "View daemon", "routes test": "View route", "jobs explain": "View that job"}[m[1]]; ok {
			w.offer(label, v.url(area, m[2]))
			return "“" + label + "”"
		}
		if !v.operates() {
			return line
		}
		return map[string]string{"jobs retry": "“Try again”", "jobs restore": "“Restore”", "jobs cancel": "“Cancel job”"}[m[1]]
	})
	w.Summary = inPageTerms(w.Summary)
	w.Story = slices.DeleteFunc(w.Story, func(s string) bool { return strings.HasPrefix(s, "It goes on as ") })
	for i, s := range w.Story {
		w.Story[i] = sentence(inPageTerms(s))
	}
}
