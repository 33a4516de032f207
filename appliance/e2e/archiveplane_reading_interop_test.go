//go:build interop

package e2e

import "testing"

func TestInteropOverwrittenTorrentsAreNotSafe(t *testing.T) { overwrittenTorrents(t, inRealClients) }

func TestInteropATorrentThatIsAddedAgainIsNotSafe(t *testing.T) { torrentAddedAgain(t, inRealClients) }
