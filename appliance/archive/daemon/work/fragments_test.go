//go:build linux

package work_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"testing"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon/work"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/torrent/torrenttest"
)

// neighbours are three files of which the middle one shares piece 2 with the first and piece 3 with the last.
func neighbours() []torrenttest.Entry {
	return []torrenttest.Entry{{Path: "a", Data: torrenttest.Bytes(1, 40_000)}, {Path: "b", Data: torrenttest.Bytes(2, 20_000)},
		{Path: "c/d", Data: torrenttest.Bytes(3, 30_000)}}
}

func layNeighbours(r *rig) {
	r.torrent(torrenttest.Options{Version: torrenttest.V1, Name: "shows"}, neighbours())
}

func explodeMiddle(r *rig) {
	r.transfer("shows", 1)
	r.def.Policies.PartfileMode, r.def.Policies.StageMethods = pb.PartfileMode_PARTFILE_MODE_EXPLODE, methods{bySparse}
}

// hasFragments checks that the target has the middle file, and of the others their part of its pieces and nothing more.
func hasFragments(t *testing.T, r *rig, source, _ map[string]line) {
	t.Helper()
	same(t, "source", listing(t, r.src.paths["content"]), source)
	want := neighbours()
	clear(want[0].Data[:2*16384])
	clear(want[2].Data[4*16384-60_000:])
	for _, e := range want {
		if got, err := os.ReadFile(r.dst.at("content", "shows/"+e.Path)); err != nil || !bytes.Equal(got, e.Data) {
			t.Errorf("%s has other bytes: %v", e.Path, err)
		}
	}
	if e := r.dst.evidence[pb.JobStep_JOB_STEP_VERIFY].GetVerify(); e.GetPiecesGood() != 2 || e.GetPiecesChecked() != 2 {
		t.Errorf("verify: %v", e)
	}
}

// unchanging is a backend that goes on telling the tree that it had, as a torrent client does whose pieces lie in its partfile.
type unchanging struct {
	backend.Backend
	tree *backend.Tree
}

func (u unchanging) ContentTree(context.Context, string, backend.TreeOptions) (*backend.Tree, error) {
	return u.tree, nil
}

func (unchanging) Quiesce(context.Context, string) error { return nil }

func TestFragmentsComeFromWhereverAClientKeepsThem(t *testing.T) {
	var all []byte
	for _, e := range neighbours() {
		all = append(all, e.Data...)
	}
	// Piece 3 has the first slot, piece 2 the second.
	partfile := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, 6), 16384)
	for _, slot := range []uint32{^uint32(0), ^uint32(0), 1, 0, ^uint32(0), ^uint32(0)} {
		partfile = binary.BigEndian.AppendUint32(partfile, slot)
	}
	partfile = slices.Concat(partfile, make([]byte, 1024-len(partfile)), all[3*16384:4*16384], all[2*16384:3*16384])
	meta, err := torrent.Parse(torrenttest.Make(torrenttest.Options{Version: torrenttest.V1, Name: "shows"}, neighbours()))
	must(t, err)
	for name, change := range map[string]func(dir string){
		"incomplete names": func(dir string) {
			must(t, os.Rename(dir+"/a", dir+"/a.part"))
			must(t, os.Rename(dir+"/c/d", dir+"/c/d.!qB"))
		},
		"partfile": func(dir string) {
			must(t, os.Remove(dir+"/a"))
			must(t, os.WriteFile(dir+"/c/d", make([]byte, 30_000), 0o644)) // allocated, and never written
			must(t, os.WriteFile(filepath.Join(dir, "../."+meta.V1Hex()+".parts"), partfile, 0o644))
		},
		"nowhere": func(dir string) { must(t, os.Remove(dir+"/a")) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			layNeighbours(r)
			r.start()
			explodeMiddle(r)
			r.src.useBackend(unchanging{r.src.backend, r.tree(r.src, r.resource)})
			change(r.src.at("content", "shows"))
			if name == "nowhere" {
				if d := r.fails(stage, pb.ErrorCode_ERROR_CODE_PARTFILE_MISMATCH); d.GetDetails()["path"] != "shows/b" {
					t.Error(d)
				}
				return
			}
			source := listing(t, r.src.paths["content"])
			r.all()
			hasFragments(t, r, source, nil)
		})
	}
}

// TestEvictionProvesSharedPieces lets a fragment rot at the target, which its backend cannot know.
func TestEvictionProvesSharedPieces(t *testing.T) {
	r := newRig(t)
	layNeighbours(r)
	r.start()
	explodeMiddle(r)
	r.all()
	r.evict()
	r.dst.useBackend(unchanging{r.dst.backend, r.tree(r.dst, r.resource)})
	must(t, os.WriteFile(r.dst.at("content", "shows/a"), make([]byte, 40_000), 0o644))
	r.fails(pb.JobStep_JOB_STEP_VERIFY, pb.ErrorCode_ERROR_CODE_PARTFILE_MISMATCH)
}

// padded is a backend that needs padding as files.
type padded struct{ backend.Backend }

func (p padded) Describe(ctx context.Context) (backend.Description, error) {
	d, err := p.Backend.Describe(ctx)
	d.NeedsPadding = true
	return d, err
}

func TestPaddingIsMadeAndNothingIsTakenForIt(t *testing.T) {
	for _, foreign := range []bool{false, true} {
		r := newRig(t)
		r.dst.options = func(o *work.Options) { o.Backend = padded{o.Backend} }
		twice := []torrenttest.Entry{{Path: "a", Data: torrenttest.Bytes(1, 16_000)}, {Path: "b", Data: torrenttest.Bytes(2, 16_000)},
			{Path: "c", Data: torrenttest.Bytes(3, 16_384)}}
		r.torrent(torrenttest.Options{Version: torrenttest.Hybrid, Name: "shows"}, twice) // both paddings have one name
		r.start()
		r.transfer("shows")
		if foreign {
			r.dst.put("shows/.pad/384", torrenttest.Bytes(4, 384), 0o644)
			r.steps(stage, transfer)
			r.fails(materialize, pb.ErrorCode_ERROR_CODE_PATH_CONFLICT)
			continue
		}
		r.all()
		got, err := os.ReadFile(r.dst.at("content", "shows/.pad/384"))
		if n := r.dst.evidence[materialize].GetMaterialize().GetPaddingSynthesized(); err != nil || !bytes.Equal(got, make([]byte, 384)) || n != 1 {
			t.Errorf("%d files of padding, %d bytes: %v", n, len(got), err)
		}
	}
}
