//go:build linux

package work_test

import (
	"os"
	"testing"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon/work"
	"signalbox/appliance/archive/files/torrent/torrenttest"
)

func TestReplacedNamesReachADirectoryButNoWatchFolder(t *testing.T) {
	t.Parallel()
	for _, watched := range []bool{false, true} {
		r := newRig(t)
		r.torrent(torrenttest.Options{Version: torrenttest.Hybrid, Name: "Q: x"}, entries())
		must(t, os.Rename(r.src.at("content", "Q: x"), r.src.at("content", "Q_ x")))
		if watched {
			r.dst.options = func(o *work.Options) { o.StartsWhole = true }
		}
		r.start()
		r.transfer("Q_ x")
		r.steps(plan(r.def)[:4]...)
		if watched {
			r.fails(commit, pb.ErrorCode_ERROR_CODE_UNSAFE_STATE)
			continue
		}
		r.steps(commit)
		copied(t, listing(t, r.dst.paths["content"]), listing(t, r.src.paths["content"]))
	}
}
