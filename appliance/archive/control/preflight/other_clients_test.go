package preflight

import (
	"testing"

	pb "signalbox/appliance/archive/archivepb"
)

func TestAnEvictionWaitsForADaemonThatCanCompareLater(t *testing.T) {
	busy := &pb.ErrorDetail{Code: pb.ErrorCode_ERROR_CODE_BUSY, Retryable: true}
	for name, c := range map[string]struct {
		other otherTorrent
		want  pb.ErrorCode
	}{
		"no torrent resembles the source": {otherTorrent{}, pb.ErrorCode_ERROR_CODE_BUSY},
		"one resembles it":                {otherTorrent{name: "pack", daemon: "second", doubt: "busy"}, pb.ErrorCode_ERROR_CODE_BUSY},
		"one is known to use its files":   {otherTorrent{name: "pack", daemon: "second"}, pb.ErrorCode_ERROR_CODE_UNSAFE_STATE},
	} {
		f := good()
		f.Operation, f.OfBatch = evict, true
		f.otherClient, f.searchBusy = c.other, busy
		if d := checkOtherClient(f); d.GetCode() != c.want {
			t.Errorf("%s: %v", name, d)
		}
	}
}
