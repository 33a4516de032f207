package folder

import (
	"testing"

	pb "signalbox/appliance/archive/archivepb"
)

func TestDriftIsWhatTheCopyCanKeep(t *testing.T) {
	const noon = 1_700_000_000e6
	attributes := func(mode, uid uint32, mtime int64) Attributes {
		return Attributes{Mtime: mtime, Ownership: Ownership{mode, uid, 10, true}, Links: 1}
	}
	root, user, exFAT := &pb.Publishing{KeepsModes: true, SetsOwner: true}, &pb.Publishing{KeepsModes: true, Uid: 1, Gids: []uint32{10}}, &pb.Publishing{}
	publishing, stranger := &pb.Publishing{KeepsModes: true, SetsOwner: true, FileMode: 0o644}, &pb.Publishing{KeepsModes: true, Uid: 9}
	for name, c := range map[string]struct {
		target           *pb.Publishing
		source           Attributes
		drifts, rewrites bool
	}{
		"chmod":                          {root, attributes(0o600, 1, noon), true, false},
		"chown":                          {root, attributes(0o644, 2, noon), true, false},
		"chown, for an ordinary user":    {user, attributes(0o644, 2, noon), false, false},
		"a mode that would lock it out":  {user, attributes(0o244, 1, noon), false, false},
		"chmod, of another user's file":  {stranger, attributes(0o600, 1, noon), true, true},
		"chmod, under publish.file_mode": {publishing, attributes(0o600, 1, noon), false, false},
		"chmod and chown, on exFAT":      {exFAT, attributes(0o600, 2, noon), false, false},
		"a time that exFAT has rounded":  {exFAT, attributes(0o644, 1, noon+1_234_567), false, false},
		"touch, on exFAT":                {exFAT, attributes(0o644, 1, noon+60e6), true, false},
	} {
		files := []File{{Path: "a", Size: 1}}
		source := &Listing{Files: files, Attributes: []Attributes{c.source}}
		copied := &Listing{Files: files, Attributes: []Attributes{attributes(0o644, 1, noon)}}
		d := FindDrift(source, copied, Terms{Root: &pb.StorageEntry{Publishing: c.target}}, &History{})
		if d.Any() != c.drifts || d.Rewrites != c.rewrites {
			t.Errorf("%s: %+v", name, d)
		}
	}
}

func TestOnlyDirectoriesThatCameFromTheSourceAreRemoved(t *testing.T) {
	files, attributes := []File{{Path: "a", Size: 1}}, []Attributes{{}}
	with := func(names ...string) *Listing {
		l := &Listing{Files: files, Attributes: attributes}
		for _, name := range names {
			l.Directories = append(l.Directories, Dir{Path: name})
		}
		return l
	}
	h, copied := &History{Evicted: []File{{Path: "evicted", Kind: Directory}}}, with("deleted", "evicted", "theirs")
	Compare(with("deleted", "evicted"), copied, Terms{}, h)
	Compare(with(), copied, Terms{}, h)
	if d := FindDrift(with(), copied, Terms{}, h); d.Names("top") != "top/deleted" {
		t.Errorf("%+v", d)
	}
	if h.Outdated = true; FindDrift(with(), copied, Terms{}, h).Any() {
		t.Error("a restored database cannot tell a deleted directory from an evicted one")
	}
}
