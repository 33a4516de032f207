package term

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// This file is the only place that recognises Signalbox's own English: that of earlier versions, which stored or sent it without
// a code. Never change a text here.

// releasedHints maps the earlier texts of hints to today's.
var releasedHints = map[string]string{"(signalbox copies mend)": Repair, "`signalbox copies mend CONTENT`": RepairContent}

var (
	releasedHintParts = regexp.MustCompile(quoted + `|(?P<hint>` + anyOf(slices.Sorted(maps.Keys(releasedHints))...) + `)`)
	// The server was called control. The context is needed because a file or a daemon may have that name too.
	controlParts = regexp.MustCompile(quoted +
		`|(?:^| )(?P<server>[Cc]ontrol)(?:'s (?:copy|record)| (?:and the daemon|acknowledged|came back|does not know|` +
		`has (?:only|stored|confirmed)|holds|knows|runs an older|was restarted))` +
		`|(?:unknown to|sequence than|that of) (?P<server>control)\b`)
	serverNames = map[string]string{"control": "the server", "Control": "The server"}
	// Without --enable, this hint disabled the policy.
	releasedRefresh = regexp.MustCompile("(`signalbox policies update " + policyName + " --refresh)`")
	quotedNames     = regexp.MustCompile(quoted)
)

// UpdateWording rewrites a stored text of the archive in today's words and markup. It leaves today's texts as they are.
func UpdateWording(text string) string {
	if daemon, ok := strings.CutSuffix(text, " must have a copy"); ok && !strings.Contains(daemon, " ") {
		return "there must be a copy on " + daemon // as a sentence, the old text would give the daemon's name a capital
	}
	text = releasedRefresh.ReplaceAllString(text, "$1 --enable`")
	return replace(releasedHintParts, replace(controlParts, text, serverNames), releasedHints)
}

// WaitReason derives a batch's wait_reason for a server that does not send it.
func WaitReason(waits string) string {
	reason, _, _ := strings.Cut(waits, "; it is tried again")
	return reason
}

// WarningCodes returns one code for each stored warning of a preview: the one stored with it, or else that of its wording.
func WarningCodes(warnings, stored []string) []string {
	codes := make([]string, len(warnings))
	copy(codes, stored)
	for i, warning := range warnings {
		if codes[i] == "" {
			codes[i] = append(releasedCodes(warning), "")[0]
		}
	}
	return codes
}

// HasWarning reports whether stored warnings include one with the code.
func HasWarning(warnings, stored []string, code string) bool {
	for i, warning := range warnings {
		if i < len(stored) && stored[i] != "" {
			if stored[i] == code {
				return true
			}
		} else if slices.Contains(releasedCodes(warning), code) {
			return true
		}
	}
	return false
}

// releasedCodes has two results where the wording is the same for source and target.
func releasedCodes(warning string) (codes []string) {
	warning = quotedNames.ReplaceAllString(warning, "")
	for _, w := range releasedWarnings {
		if strings.Contains(warning, w.phrase) {
			codes = append(codes, w.code)
		}
	}
	return codes
}

var releasedWarnings = []struct{ code, phrase string }{
	{CodeByDigests, "the content belongs to no torrent"},
	{CodeLeftOut, "will be left out and will stay at daemon"},
	{"symlinks_left_out", "symbolic links are left out"},
	{"selected_not_requested", "files that are selected at daemon"},
	{"files_beside", "files beside the torrent's own"},
	{"cannot_start", "can start the torrent only if"},
	{"library_dir_unknown", "whether it has a library_dir"},
	{"copied_not_linked", "seem to share a file system"},
	{"shares_bytes", "are on one file system, it seems"},
	{"holes_lost", "files have holes, which"},
	{"adds_to_existing", "what is missing there is added"},
	{"compares_existing", "files of the same size are compared"},
	{"no_torrent_file", "cannot export the torrent file"},
	{"pieces_dropped", "pieces can be neither verified nor seeded"},
	{"other_names", " other names, which stay"},
	{"changed_since_commit", "has changed since its commit"},
	{"shared_pieces", "pieces also hold bytes of files"},
	{"deleted_at_limit", "will delete its copy when"},
	{"statistics_lost", "forgets the torrent's ratio"},
	{"source_too_old", "is too old to keep empty directories"},
	{"target_too_old", "is too old to keep empty directories"},
	{"edits_unchecked", "is too old to check that its files"},
	{"blocks_purge", "rests on the copy at daemon"},
	{"retires_moved_files", "has moved files to this copy"},
	{"file_attributes_kept", "files that are there already keep"},
	{"directory_attributes_kept", "directories that are there already keep"},
	{"source_directory_closed", "may be unable to write into directories"},
	{"target_directory_closed", "may be unable to write into directories"},
	{"file_mode_set", "publish.file_mode of daemon"},
	{"directory_mode_set", "publish.directory_mode of daemon"},
	{"not_carried", "what cannot be carried is no part"},
	{"not_requested", "what is not requested stays"},
	{"hard_links_kept", "there already have other hard links"},
	{"attributes_lost", "the copy has another mode, owner or time"},
	{"hard_links_lost", "the copy has other hard links"},
	{"symlinks_lead_out", "symbolic links that lead out"},
	{"symlinks_separated", "symbolic links with several names"},
	{"no_hard_links", "has no hard links, so further names"},
	{"no_modes", "keeps neither modes nor owners"},
	{"set_id_dropped", "set-ID bits are dropped"},
	{"made_readable", "the owner gets the right to read"},
	{"owner_changed", "may not give files to other users"},
	{"group_set", "publish.group of daemon"},
	{"group_changed", "may give files only to its own groups"},
	{"directory_not_owned", "may not set mode and time"},
	{"limits_left_out", "is too old to keep share limits"},
	{"seeding_limit_left_out", "a limit of the seeding time"},
	{"idle_limit_left_out", "a limit of the idle time"},
	{"limits_removed", "deletes files when a share limit is reached"},
	{"deletion_unknown", "deletes files at a share limit in the category"},
	{"torrent_exists", "has the torrent already"},
	{"category_left_out", "cannot hold the category"},
	{"label_left_out", "cannot hold the label"},
	{"limit_options_left_out", "is too old to keep the action and the mode"},
	{"limit_action_left_out", "cannot hold a torrent's own action"},
	{"limit_action_changed", "is set to be removed with its files"},
	{"limit_mode_left_out", "cannot wait until all share limits"},
	{"repairs_shared_files", "use files of this copy"},
	{"stays_stopped", "and stays stopped at daemon"},
	{"category_as_label", "has no categories"},
	{"ratio_reset", "no client can be given a ratio"},
	{"padding_files", "takes padding for files"},
	{"rechecked", "once more before it seeds"},
}
