package term

import (
	"regexp"
	"strings"
	"time"

	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/rawjson"
)

// This file defines the markup of text that is stored or sent as a plain string, such as an error of a daemon. The source writes
// it on purpose, and readers look for nothing else, so the words around it can change:
//
//	`code`        a command, a flag or a setting
//	job ID        a job of the archive, by its whole id
//	[Time]        a time and its distance from now
//	a hint        a flag or command for which the console has a control
//	a role name   one side of a route
//	"quoted"      a user's name or path; hints and role names in it are not markup

// Hints. If you reword one, stored texts show the old one as plain text.
const (
	LeaveOut           = " (--leave-out, leave_out)"
	CopyBytes          = "--copy"
	CopyBytesByPolicy  = "--copy (policies.stage_methods: copy_sparse)"
	LibraryLinks       = "--allow-library-links"
	AttributeLoss      = "--allow-attribute-loss"
	DropPieces         = "DROP: --accept-drop --leave-stopped"
	KeepDir            = "use --keep-dir"
	LeaveStopped       = "--leave-stopped"
	LeaveStoppedPolicy = "--leave-stopped, activation LEAVE_STOPPED"
	Start              = "--start starts it"
	CopyOnly           = "copy without --evict-after"
	ByEviction         = "with signalbox jobs evict"
	Refresh            = " (signalbox jobs refresh)"
	Restore            = "(signalbox jobs restore)"
	Scrub              = "(signalbox copies scrub)"
	RetryPolicy        = "`signalbox policies retry NAME`"
	RefreshPolicy      = "`signalbox policies update NAME --refresh --enable`"
	ApproveRefresh     = "`signalbox policies approve NAME`"
	ForgetContent      = "`signalbox policies forget NAME`"
	Repair             = "(signalbox copies repair)"
	Accept             = "(signalbox copies accept)"
	RepairContent      = "`signalbox copies repair CONTENT`"
)

// Hints lists them all, the longer of two with the same prefix first.
var Hints = []string{ApproveRefresh, KeepDir, LeaveOut, CopyBytesByPolicy, CopyBytes, LibraryLinks, DropPieces, LeaveStoppedPolicy, LeaveStopped,
	Start, CopyOnly, ByEviction, Refresh, Restore, Scrub, RetryPolicy, RefreshPolicy, ForgetContent, Repair, RepairContent, Accept,
	AttributeLoss}

// Role names stand for daemons in the reason why a transport does not work: its author, the target, does not know the source's
// name. They are part of the daemons' protocol and cannot change.
const (
	TheSource  = "the source"
	TheTarget  = "the target"
	ThisDaemon = "this daemon"
)

// The kinds of parts that are read from markup. The API does not send them.
const (
	KindCode = "code" // Value is the text between backticks
	KindTime = "time" // Value is in RFC 3339; Text includes the distance
	KindJob  = "job"  // Value is the job's id
)

// Time writes a time with its distance from now.
func Time(t, now time.Time) string {
	if d := t.Sub(now); d >= 0 {
		return rawjson.FormatTime(t) + " (in " + human.Span(d) + ")"
	}
	return rawjson.FormatTime(t) + " (" + human.Span(now.Sub(t)) + " ago)"
}

const quoted = `"(?:[^"\\]|\\.)*"`

// The placeholders of hints.
const (
	forPolicy  = "NAME"
	forContent = "CONTENT"
)

// policyName matches what NamePolicy puts into a hint, and the key that NameContent does.
const policyName = "[^ `]+"

var anyArgument = strings.NewReplacer(forPolicy, `\E`+policyName+`\Q`, forContent, `\E`+policyName+`\Q`)

func anyOf(texts ...string) string { return `\Q` + strings.Join(texts, `\E|\Q`) + `\E` }

// In these patterns a named group is a part of that kind. An unnamed group inside it narrows the part's value.
var (
	hintParts   = regexp.MustCompile(quoted + `|(?P<hint>` + anyArgument.Replace(anyOf(Hints...)) + `)`)
	roleParts   = regexp.MustCompile(quoted + `|(?P<role>` + anyOf(TheSource, TheTarget, ThisDaemon) + `)`)
	markupParts = regexp.MustCompile("(?P<code>`([^`]+)`)" +
		`|(?P<time>(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|\+00:00))(?: \((?:in \d+ \w+|\d+ \w+ ago)\))?)` +
		`|\b[Jj]ob (?P<job>[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})\b`)
)

// ParseMarkup splits a text into plain text, code, times and job ids.
func ParseMarkup(text string) []Part { return parse(markupParts, text) }

// ReplaceHints replaces each hint by its value in the map.
func ReplaceHints(text string, with map[string]string) string { return replace(hintParts, text, with) }

// NamePolicy puts a policy's name or id into the hints that need one, so that they can be run as printed.
func NamePolicy(text, name string) string { return fill(text, forPolicy, name) }

// NameContent does the same with the key of the content that a text is about.
func NameContent(text, key string) string { return fill(text, forContent, key) }

func fill(text, placeholder, value string) string {
	if value == "" || !strings.ContainsRune(text, '`') {
		return text
	}
	with := map[string]string{}
	for _, hint := range Hints {
		if before, after, has := strings.Cut(hint, placeholder); has {
			with[hint] = before + value + after
		}
	}
	return ReplaceHints(text, with)
}

// unfilled is the hint that fill has made a text from, or else that text.
func unfilled(text string) string {
	for _, hint := range Hints {
		for _, placeholder := range []string{forPolicy, forContent} {
			if before, after, has := strings.Cut(hint, placeholder); has && strings.HasPrefix(text, before) && strings.HasSuffix(text, after) {
				return hint
			}
		}
	}
	return text
}

// NameDaemons replaces role names by the daemons' names.
func NameDaemons(reason, source, target string) string {
	return replace(roleParts, reason, map[string]string{TheSource: source, TheTarget: target, ThisDaemon: target})
}

func replace(pattern *regexp.Regexp, text string, with map[string]string) string {
	parts := parse(pattern, text)
	for i, p := range parts {
		if other, ok := with[unfilled(p.Value)]; ok {
			parts[i].Text = other
		}
	}
	return Sentence{Parts: parts}.String()
}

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
