//go:build interop

package client_test

import (
	"cmp"
	"strings"
	"testing"

	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// ran lists the versions whose real programs have passed this suite, as docs/archive-clients.md does.
var ran = []string{"qbittorrent 4.5.2", "qbittorrent 5.1.0", "qbittorrent 5.3.0", "transmission 3.00", "transmission 4.1.0-beta.2", "transmission 4.1.4"}

// interop runs the same tests against the real programs and their mocks, so that a mock cannot differ in what a test relies on.
func interop(t *testing.T, kind string, tests map[string]func(*testing.T, starter)) {
	t.Parallel()
	for _, tests := range []map[string]func(*testing.T, starter){tests, {
		"conformance":                            conformance,
		"client never moves content":             clientNeverMovesContent,
		"hundred percent proves nothing":         hundredPercentProvesNothing,
		"nothing is downloaded into links":       nothingIsDownloadedIntoLinks,
		"removing takes one torrent and no file": removingTakesOneTorrentAndNoFile,
		"paths are mapped and proven":            pathsAreMappedAndProven,
		"incomplete names are read":              incompleteNamesAreRead,
		"restore needs only the trash":           restoreNeedsOnlyTheTrash,
		"tuning is restored":                     tuningIsRestored,
		"renamed files keep their names":         renamedFilesKeepTheirNames,
		"starts once the disk is back":           startsOnceTheDiskIsBack,
		"refused password is not repeated":       refusedPasswordIsNotRepeated,
		"files of others keep their names":       filesOfOthersKeepTheirNames,
		"diagnosis":                              diagnosis,
		"selection with shared pieces":           selectionWithSharedPieces,
		"finding follows the client":             findingFollowsTheClient,
		"scripts are reported":                   scriptsAreReported,
		"listings follow the selection":          listingsFollowTheSelection,
	}} {
		for name, test := range tests {
			for _, suite := range clienttest.Suites() {
				t.Run(cmp.Or(suite, "installed")+"/"+name, func(t *testing.T) {
					t.Parallel()
					test(t, func(t *testing.T, o clienttest.Options) *clienttest.Program {
						o.Suite = suite
						return clienttest.Real(t, kind, o)
					})
				})
			}
			for _, version := range ran {
				if strings.HasPrefix(version, kind) {
					t.Run("mock of "+version+"/"+name, func(t *testing.T) { test(t, mock(version)) })
				}
			}
		}
	}
}

func TestInteropQBittorrent(t *testing.T) {
	interop(t, clienttest.QBittorrent, map[string]func(*testing.T, starter){
		"incomplete folder is never used":      incompleteFolderIsNeverUsed,
		"layout and management are restored":   layoutAndManagementAreRestored,
		"forced torrent stays forced":          forcedTorrentStaysForced,
		"partfile proves shared pieces":        partfileProvesSharedPieces,
		"copy outlives share limits":           copyOutlivesShareLimits,
		"limits stay where nothing is deleted": limitsStayWhereNothingIsDeleted,
		"excluded files are selected again":    excludedFilesAreSelectedAgain,
		"excluded probe proves the path":       excludedProbeProvesThePath,
		"coming deletion is reported":          torrentThatWillBeDeletedIsReported,
	})
}

func TestInteropTransmission(t *testing.T) {
	interop(t, clienttest.Transmission, map[string]func(*testing.T, starter){"empty file is named": emptyFileIsNamed,
		"free space finds directories":       freeSpaceFindsDirectories,
		"forgotten addition is dropped":      forgottenAdditionIsDropped,
		"started copy survives a kill":       startedCopySurvivesAKill,
		"group and queue place are restored": groupAndQueuePlaceAreRestored})
}
