package term

import (
	"cmp"
	"regexp"
	"strings"
)

// This file is the only place that recognises Signalbox's own English. Its texts are in users' databases, or are sent without a
// code by released daemons and servers. Never change one: add the new wording beside it.

// Hints: the flags and commands that a stored sentence recommends.
const (
	LeaveOut           = " (--leave-out, leave_out)"
	CopyBytes          = "--copy"
	CopyBytesByPolicy  = "--copy (policies.stage_methods: copy_sparse)"
	LibraryLinks       = "--allow-library-links"
	AllowUnchecked     = "--allow-unchecked"
	DropPieces         = "DROP: --accept-drop --leave-stopped"
	LeaveStopped       = "--leave-stopped"
	LeaveStoppedPolicy = "--leave-stopped, activation LEAVE_STOPPED"
	Start              = "--start starts it"
	CopyOnly           = "copy without --evict-after"
	RefreshAndGiveUp   = "use signalbox jobs refresh with --evict-after"
	ByEviction         = "with signalbox jobs evict"
	Refresh            = " (signalbox jobs refresh)"
	Restore            = "(signalbox jobs restore)"
	Mend               = "(signalbox copies mend)"
	Scrub              = "(signalbox copies scrub)"
	RetryPolicy        = "`signalbox policies retry NAME`"
	MendContent        = "`signalbox copies mend CONTENT`"
	Repair             = "(signalbox copies repair)"
	RepairContent      = "`signalbox copies repair CONTENT`"
)

// hints lists the longer of two texts with the same prefix first.
var hints = []string{LeaveOut, CopyBytesByPolicy, CopyBytes, LibraryLinks, AllowUnchecked, DropPieces, LeaveStoppedPolicy, LeaveStopped,
	Start, CopyOnly, RefreshAndGiveUp, ByEviction, Refresh, Restore, Mend, Scrub, RetryPolicy, MendContent, Repair, RepairContent}

// firstWording gives all wordings of a hint the same Value.
var firstWording = map[string]string{Repair: Mend, RepairContent: MendContent}

// Phrases of versions that did not store or send a code with them.
const (
	byDigests    = "the content belongs to no torrent: it is verified by its digests"
	leftOut      = " will be left out and will stay at daemon "
	mustHaveCopy = " must have a copy" // follows a daemon's name in the reason of a policy's job
	retryTime    = "; it is tried again"
)

// The kinds of parts that are only recovered from text. The API does not send them.
const (
	KindHint  = "hint"  // Value is one of the hints
	KindAge   = "age"   // Value is the time since an event, as "3m2s"
	KindSince = "since" // Value is how long a state has lasted
	KindCode  = "code"  // Value is the text between backticks
	KindTime  = "time"  // Value is in RFC 3339; Text includes the relative time after it
	KindJob   = "job"   // Value is the job's id
)

// In these patterns a named group is a part of that kind. An unnamed group inside it narrows the part's value.
var (
	storedParts = regexp.MustCompile(strings.Join([]string{
		`"(?:[^"\\]|\\.)*"`, // a quoted file name is skipped
		`(?P<hint>\Q` + strings.Join(hints, `\E|\Q`) + `\E)`,
		// The context is needed because a file or a daemon may be called control too.
		`(?:^| )(?P<server>[Cc]ontrol)(?:'s (?:copy|record)| (?:and the daemon|acknowledged|came back|does not know|` +
			`has (?:only|stored|confirmed)|holds|knows|runs an older|was restarted))`,
		`(?:unknown to|sequence than|that of) (?P<server>control)\b`,
		`\b(?P<since>since ((?:\d+h)?(?:\d+m)?\d+s) ago)\b`,
		`\b(?P<age>((?:\d+h)?(?:\d+m)?\d+s) ago)\b`,
	}, "|"))
	markupParts = regexp.MustCompile("(?P<code>`([^`]+)`)" +
		`|(?P<time>(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|\+00:00))(?: \((?:in \d+ \w+|\d+ \w+ ago)\))?)` +
		`|\b[Jj]ob (?P<job>[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})\b`)
)

// ParseStored splits a stored sentence of the archive into plain text, hints, mentions of the server, and ages.
func ParseStored(text string) []Part {
	parts := parse(storedParts, text)
	for i, p := range parts {
		parts[i].Value = cmp.Or(firstWording[p.Value], p.Value)
	}
	return parts
}

// ParseMarkup splits a sentence into plain text, code, times and job ids.
func ParseMarkup(text string) []Part { return parse(markupParts, text) }

func parse(pattern *regexp.Regexp, text string) (parts []Part) {
	from := 0
	for _, m := range pattern.FindAllStringSubmatchIndex(text, -1) {
		for i, kind := range pattern.SubexpNames() {
			switch start, end := m[2*i], m[2*i+1]; {
			case i == 0 || start < 0:
			case kind == "":
				parts[len(parts)-1].Value = text[start:end]
			default:
				parts = append(parts, Part{Text: text[from:start]}, Part{Text: text[start:end], Kind: kind, Value: text[start:end]})
				from = end
			}
		}
	}
	return append(parts, Part{Text: text[from:]})
}

// RequiredCopy returns the daemon in the reason of a policy's job, if that reason is mustHaveCopy.
func RequiredCopy(reason string) (daemon string, ok bool) {
	daemon, ok = strings.CutSuffix(reason, mustHaveCopy)
	return daemon, ok && !strings.Contains(daemon, " ")
}

// WarningCodes returns one code for each warning: the stored ones, or else those of the released wording.
func WarningCodes(warnings, stored []string) []string {
	if len(stored) == len(warnings) {
		return stored
	}
	codes := make([]string, len(warnings))
	for i, warning := range warnings {
		switch said, _, _ := strings.Cut(warning, `"`); { // file names follow in quotes
		case warning == byDigests:
			codes[i] = CodeByDigests
		case strings.Contains(said, leftOut):
			codes[i] = CodeLeftOut
		}
	}
	return codes
}

// WaitReason derives a batch's wait_reason for a server that does not send it.
func WaitReason(waits string) string {
	reason, _, _ := strings.Cut(waits, retryTime)
	return reason
}

// NameDaemons puts names into the reason that a route's target gives for an unusable transport.
func NameDaemons(reason, source, target string) string {
	return strings.NewReplacer("this daemon", target, "the target", target, "the source", source).Replace(reason)
}
