package console

import (
	"time"

	"signalbox/appliance/term"
)

// The server writes its sentences about the archive for a terminal. A page has boxes, buttons and links for what they name.

// Labels that a form has and a sentence may point to.
const (
	labelCopyBytes     = "Copy the data instead of using hard links"
	labelLibraryLinks  = "Also evict files that have hard links elsewhere"
	labelAttributeLoss = "Also evict files whose ACLs or extended attributes the copy lacks"
	labelDir           = "Directory below that root"
	labelLeaveStopped  = "Do not start torrents at the target"
	labelStart         = "Start torrents at the target even if they are private, or stopped at the source"
	labelRefreshCopies = "Update copies when the source changes"
	labelAcceptDrop    = "Accept torrent pieces that cannot be verified"
)

// pageTerms has the console's words for each hint.
var pageTerms = map[string]string{
	term.LeaveOut:           "",
	term.CopyBytesByPolicy:  inQuotes(labelCopyBytes),
	term.CopyBytes:          inQuotes(labelCopyBytes),
	term.LibraryLinks:       inQuotes(labelLibraryLinks),
	term.AttributeLoss:      inQuotes(labelAttributeLoss),
	term.DropPieces:         inQuotes(labelAcceptDrop) + " and " + inQuotes(labelLeaveStopped),
	term.LeaveStoppedPolicy: inQuotes(labelLeaveStopped),
	term.KeepDir:            "enter it as " + inQuotes(labelDir),
	term.LeaveStopped:       inQuotes(labelLeaveStopped),
	term.Start:              inQuotes(labelStart) + " changes that",
	term.CopyOnly:           "choose Copy instead of Move",
	term.ByEviction:         "on the Copies page",
	term.Refresh:            "",
	term.Restore:            "(“Restore” on its page)",
	term.Repair:             "(“Preview repair” on the Copies page)",
	term.Scrub:              "(“Scrub now” on the Copies page)",
	term.ApproveRefresh:     "“Review the change” on the policy’s page",
	term.RetryPolicy:        "“Try again”",
	term.RefreshPolicy:      inQuotes(labelRefreshCopies) + " in the policy",
	term.ForgetContent:      "“Forget lost content”",
	term.Accept:             "(“Accept as edited…” on the Copies page)",
	term.RepairContent:      "“Preview repair” on its page",
}

func inQuotes(label string) string { return "“" + label + "”" }

// inPageTerms puts a text about the archive in the console's words.
func inPageTerms(x any) string { return term.ReplaceHints(plain(x), pageTerms) }

// roughAge drops the seconds of a long time, which would also change a live page at every render.
func roughAge(p term.Part) string {
	d, err := time.ParseDuration(p.Value)
	if err != nil {
		return p.Text
	}
	if d > time.Minute {
		d = d.Truncate(time.Minute)
	}
	if p.Kind == term.KindSince {
		return "for " + seconds(d.Seconds())
	}
	return seconds(d.Seconds()) + " ago"
}
