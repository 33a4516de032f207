// Package term lets a reader that is no terminal put the archive's sentences in its own words, without knowing how they run.
//
// A sentence that is made for each reader is a [Sentence], with a code and marked parts. One that is stored is plain text; what
// it says in a terminal's words, it takes from the constants here, and so does the reader.
package term

import "strings"

// What a stored sentence advises, as a terminal has it. Sentences in users' databases keep the words that they were stored with.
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
)

// MustHaveCopy follows the name of a daemon in the reason of a policy's job.
const MustHaveCopy = " must have a copy"

// The warnings of a preview that have a code.
const (
	ByDigests = "the content belongs to no torrent: it is verified by its digests"
	LeftOut   = " will be left out and will stay at daemon " // between their number and the daemon's name
)

// The codes of warnings.
const (
	CodeByDigests = "by_digests"
	CodeLeftOut   = "left_out"
)

// WarningCode is the code of a preview's warning, "" for one that has none.
func WarningCode(warning string) string {
	switch said, _, _ := strings.Cut(warning, `"`); { // names of files follow in quotes
	case warning == ByDigests:
		return CodeByDigests
	case strings.Contains(said, LeftOut):
		return CodeLeftOut
	}
	return ""
}
