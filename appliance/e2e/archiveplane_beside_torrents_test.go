package e2e

import (
	"os"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/api/shape"
)

// besideTorrentRig has a source with a torrent and a file of its owner's in one directory.
func besideTorrentRig(t *testing.T, prepare ...func(*folderRig)) folderRig {
	return startFolderRig(t, false, append(prepare, func(r *folderRig) {
		r.from.Config.Backend.MetainfoDir = r.from.Path("metainfo", "")
		entries := []torrenttest.Entry{{Path: "a", Data: []byte("of the torrent")}, {Path: "b", Data: []byte("too")}}
		r.from.Put("metainfo", "pack.torrent", torrenttest.Make(torrenttest.Options{Version: torrenttest.V1, Name: "pack"}, entries))
		torrenttest.Lay(t, r.from.at("linux/iso/pack"), entries)
		r.from.put("linux/notes.txt", "mine")
	})...)
}

func TestFilesBesideATorrentAreCopied(t *testing.T) {
	r := besideTorrentRig(t)
	r.keeps(refreshing)
	r.shows("linux safe", "pack safe")
	r.has(r.to, "linux/notes.txt", "mine")
	r.has(r.to, "linux/iso/pack/a", "of the torrent")

	r.from.put("linux/iso/more.txt", "later")
	r.Eventually("the new file at the target", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		_, err := os.Stat(r.to.at("linux/iso/more.txt"))
		return err == nil
	})
	r.shows("linux safe", "pack safe")
	r.has(r.to, "linux/iso/pack/a", "of the torrent")
	r.quiet()
}

func TestFilesBesideATorrentFollowItToTheTarget(t *testing.T) {
	r := besideTorrentRig(t)
	must(t, os.Remove(r.from.at("linux/notes.txt")))
	r.keeps(refreshing)
	r.shows("pack safe")

	r.from.put("linux/notes.txt", "mine")
	r.plans("from:from-content met", "pack met")
	r.shows("linux safe", "pack safe")
	r.has(r.to, "linux/notes.txt", "mine")
	r.has(r.to, "linux/iso/pack/a", "of the torrent")
	r.quiet()
}

// A stored policy did not see these files before the upgrade, so it must not take them now.
func TestPoliciesDoNotEvictFilesBesideATorrent(t *testing.T) {
	r := besideTorrentRig(t)
	r.keeps(func(rule *shape.PolicyRule) {
		rule.Copies, rule.GiveUp = 1, &shape.PolicyGiveUp{}
		rule.Select.Exclude = []string{"pack"}
	})
	r.plans("policies do not evict the files beside torrents")
	r.has(r.from, "linux/notes.txt", "mine")
}

func TestEvictingTheFilesBesideATorrentLeavesIt(t *testing.T) {
	r := besideTorrentRig(t)
	r.keeps(func(rule *shape.PolicyRule) { rule.Select.Exclude = []string{"pack"} }) // a job beside it would fail this one's first try
	r.plans("linux met")
	r.keeps(addingOnly)
	r.shows("linux safe", "pack safe")
	r.Do("POST", keepPolicy+"/disable", nil, 200, nil)

	parent := r.Text(`SELECT lower(hex(id)) FROM archive_jobs WHERE title = 'linux'`)
	var p archivePreview
	r.Eventually("a preview that passes", func() bool {
		p = r.preview(r.evict(uuid.MustParse(parent).String(), "linux", nil))
		return p.Error == nil || p.Error.Code != "busy"
	})
	r.startJob(p)
	r.shows("linux single", "pack safe")
	r.has(r.from, "linux/notes.txt", "")
	r.has(r.from, "linux/iso/pack/a", "of the torrent")
}
