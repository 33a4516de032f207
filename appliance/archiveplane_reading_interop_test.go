//go:build interop

package appliance_test

import "testing"

func TestInteropOverwrittenTorrentsAreNotSafe(t *testing.T) { overwrittenTorrents(t, inRealClients) }

func TestInteropATorrentThatIsAddedAgainIsNotSafe(t *testing.T) { torrentAddedAgain(t, inRealClients) }
