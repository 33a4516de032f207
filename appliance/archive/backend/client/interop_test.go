//go:build interop

package client_test

import (
	"testing"

	"signalbox/transport/torrent/torrenthttp/clienttest"
)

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
		"scripts are reported":                   scriptsAreReported,
	}} {
		for name, test := range tests {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				test(t, func(t *testing.T, o clienttest.Options) *clienttest.Program { return clienttest.Real(t, kind, o) })
			})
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
		"group and queue place are restored": groupAndQueuePlaceAreRestored})
}
