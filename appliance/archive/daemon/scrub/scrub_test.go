package scrub

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/archive/files/torrent/torrenttest"
)

func (r *rig) films() string {
	for i, name := range []string{"a", "b", "c", "d"} {
		r.put("films/"+name, torrenttest.Bytes(byte(i), 5000))
	}
	r.put("films/empty", nil)
	r.must(os.Symlink("a", filepath.Join(r.dir, "films/link")))
	r.start()
	return r.commit()
}

func TestCopiesAreReadByAgeAndInTheirHours(t *testing.T) {
	bubble(t, func(r *rig) {
		r.ack.ScrubHours = "02:00-03:00 UTC"
		id := r.films()
		if got := r.after(90*day+time.Hour, id); r.reads.Load() != 0 || got.ReadAt != nil {
			r.t.Fatalf("%d reads before age and hour: %v", r.reads.Load(), got)
		}
		got := r.after(day, id)
		if want := time.Date(2000, 3, 31, 2, 0, 0, 0, time.UTC); r.reads.Load() != 4 || got.ReadAt.AsTime().Sub(want).Abs() > time.Minute {
			r.t.Fatalf("%d reads at %v, want 4 at %v", r.reads.Load(), got.ReadAt.AsTime(), want)
		}
		if r.after(3*day, id); r.reads.Load() != 4 {
			r.t.Errorf("it was read again within days")
		}
		if r.scrubbed(id); r.reads.Load() != 8 {
			r.t.Errorf("an order outside the hours made %d reads", r.reads.Load()-4)
		}
	})
}

func TestRotIsToldFromEdits(t *testing.T) {
	bubble(t, func(r *rig) {
		id := r.films()
		good := r.scrubbed(id)
		list, err := r.backend.ListResources(r.t.Context())
		if r.must(err); !proto.Equal(good.Resource.Identity, list.Resources[0].Resource.Identity) {
			r.t.Fatalf("recorded as %v, listed as %v", good.Resource.Identity, list.Resources[0].Resource.Identity)
		}
		r.flip("films/a", 4999, 0) // the backend hashes it anew, and takes it for right
		if got := r.scrubbed(id, "films/a ROTTEN"); !proto.Equal(got.ReadAt, good.ReadAt) || !proto.Equal(got.Resource, good.Resource) {
			r.t.Errorf("rot counts as a reading, or makes other content: %v", got)
		}
		r.flip("films/b", 0, time.Hour)
		r.must(os.Chtimes(filepath.Join(r.dir, "films/c"), time.Time{}, time.Now()))
		r.must(os.Remove(filepath.Join(r.dir, "films/d")))
		if got := r.scrubbed(id, "films/a ROTTEN", "films/b EDITED", "films/d REMOVED"); got.RottenCount != 1 || got.ReadAt != nil {
			r.t.Errorf("%v", got)
		}
		r.flip("films/a", 4999, 0)
		r.flip("films/b", 1, 0) // the edited file is watched from then on
		r.scrubbed(id, "films/b ROTTEN")
		r.must(os.RemoveAll(filepath.Join(r.dir, "films")))
		if got := r.scrubbed(id); !got.Gone {
			r.t.Errorf("%v", got)
		}
	})
}

func TestAnAdoptionDoesNotMakeRotRight(t *testing.T) {
	bubble(t, func(r *rig) {
		id := r.films()
		r.flip("films/a", 0, 0)
		r.scrubbed(id, "films/a ROTTEN")
		r.commit()
		r.scrubbed(id, "films/a ROTTEN")
		r.flip("films/a", 0, 0)
		r.commit()
		r.scrubbed(id)
	})
}

func TestAnEmptyFileThatWasNeverMadeIsNoGap(t *testing.T) {
	bubble(t, func(r *rig) {
		entries := []torrenttest.Entry{{Path: "a", Data: torrenttest.Bytes(1, 40_000)}, {Path: "empty"}}
		torrenttest.Lay(r.t, filepath.Join(r.dir, "pack"), entries[:1])
		r.torrent(torrenttest.Options{Version: torrenttest.V1, Name: "pack", PieceBytes: 16 << 10}, entries)
		r.start()
		if got := r.scrubbed(r.commit()); got.ReadAt == nil {
			r.t.Errorf("%v", got)
		}
	})
}

func TestFailedReads(t *testing.T) {
	bubble(t, func(r *rig) {
		id := r.films()
		r.setHook(beneathtest.Always(beneath.OpOpen, "films/b", syscall.EACCES))
		r.order(id)
		if got := r.after(time.Minute, id); !strings.Contains(got.Problem, "films/b") || !got.Scrubbing || got.RottenCount != 0 || got.ReadAt != nil {
			r.t.Fatalf("a missing permission is no rot and no reading: %v", got)
		}
		r.setHook(beneathtest.Always(beneath.OpRead, "films/c", syscall.EIO))
		if got := r.after(time.Hour, id); got.Problem != "" || got.RottenCount != 1 || got.Findings[0].Path != "films/c" {
			r.t.Fatalf("%v", got)
		}
		r.setHook(nil)
		r.scrubbed(id)
	})
}

// TestALongScrubGoesOn reads a chunk every ten seconds, and is interrupted in every way.
func TestALongScrubGoesOn(t *testing.T) {
	const chunks = 12
	for name, version := range map[string]torrenttest.Version{"v1": torrenttest.V1, "v2": torrenttest.V2, "plain": 0} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(r *rig) {
				entries := []torrenttest.Entry{{Path: "big", Data: slices.Repeat(torrenttest.Bytes(1, 4096), chunks*chunkBytes/4096)}}
				torrenttest.Lay(r.t, filepath.Join(r.dir, "pack"), entries)
				if r.noDigests = name != "plain"; r.noDigests {
					r.torrent(torrenttest.Options{Version: version, Name: "pack", PieceBytes: chunkBytes}, entries)
				}
				r.ack.ScrubRate = chunkBytes / 10
				r.start()
				id := r.commit()
				r.order(id)
				r.after(25*time.Second, id)
				done := r.GiveWay()
				if got := r.after(day, id); r.reads.Load() != 3 || got.DoneBytes != 3*chunkBytes {
					r.t.Fatalf("%d reads in 25 s and beside a job: %v", r.reads.Load(), got)
				}
				done()
				r.after(15*time.Second, id)
				r.stop()
				r.start()
				r.after(45*time.Second, id)
				r.kill()
				r.start()
				if got := r.after(time.Hour, id); got.ReadAt == nil || got.Scrubbing || len(got.Findings) > 0 || r.reads.Load() > chunks+2 {
					r.t.Fatalf("%d reads of %d chunks: %v", r.reads.Load(), chunks, got)
				}
			})
		})
	}
}

func TestAScrubRestsWhenItsHoursEnd(t *testing.T) {
	bubble(t, func(r *rig) {
		r.ack.ScrubHours, r.ack.ScrubRate = "02:00-02:01 UTC", chunkBytes/25
		r.put("films/big", make([]byte, 5*chunkBytes))
		r.start()
		id := r.commit()
		if got := r.after(91*day, id); got.DoneBytes != 3*chunkBytes || got.ReadAt != nil {
			r.t.Fatalf("after one night: %v", got)
		}
		if got := r.after(day, id); got.ReadAt == nil || r.reads.Load() != 5 {
			r.t.Fatalf("after two, %d reads: %v", r.reads.Load(), got)
		}
	})
}

func (r *rig) torrent(o torrenttest.Options, entries []torrenttest.Entry) {
	r.must(os.WriteFile(filepath.Join(r.torrents, "pack.torrent"), torrenttest.Make(o, entries), 0o644))
}

func TestTorrents(t *testing.T) {
	for _, version := range []torrenttest.Version{torrenttest.V1, torrenttest.V2, torrenttest.Hybrid} {
		for _, byPieces := range []bool{false, true} {
			t.Run(fmt.Sprint(version, byPieces), func(t *testing.T) {
				bubble(t, func(r *rig) {
					entries := []torrenttest.Entry{{Path: "a", Data: torrenttest.Bytes(1, 40_000)}, {Path: "b", Data: torrenttest.Bytes(2, 70_001)},
						{Path: "c"}, {Path: "d", Data: torrenttest.Bytes(3, 50_000)}}
					torrenttest.Lay(r.t, filepath.Join(r.dir, "pack"), entries)
					r.torrent(torrenttest.Options{Version: version, Name: "pack", PieceBytes: 16 << 10}, entries)
					r.noDigests = byPieces
					r.start()
					id := r.commit()
					if got := r.scrubbed(id); got.ReadAt == nil || got.TotalBytes != 160_001 {
						r.t.Fatalf("%v", got)
					}
					r.flip("pack/b", 0, 0)
					r.flip("pack/d", 49_999, time.Hour)
					want := []string{"pack/b ROTTEN", "pack/d ROTTEN"} // a torrent's file is wrong whatever its date
					if byPieces && version == torrenttest.V1 {         // the piece has bytes of both
						want = append([]string{"pack/a ROTTEN"}, want...)
					}
					r.scrubbed(id, want...)
					r.scrubbed(id, want...) // the edit of a torrent's file never becomes right
					r.flip("pack/b", 1, time.Hour)
					r.must(os.Truncate(filepath.Join(r.dir, "pack/d"), 100))
					r.scrubbed(id, "pack/b ROTTEN", "pack/d EDITED") // and explains a piece that it shares
				})
			})
		}
	}
}

func TestManyFindingsFitAnEnvelope(t *testing.T) {
	bubble(t, func(r *rig) {
		name := func(i int) string { return fmt.Sprintf("films/%0200d", i) }
		for i := range 250 {
			r.put(name(i), []byte{1})
		}
		r.start()
		id := r.commit()
		for i := range 250 {
			r.flip(name(i), 0, 0)
		}
		r.order(id)
		if got := r.after(time.Minute, id); got.RottenCount != 250 || len(got.Findings) < 50 {
			r.t.Errorf("%d rotten, %d named", got.RottenCount, len(got.Findings))
		}
	})
}

func TestDrivesBelowADevice(t *testing.T) {
	sys := t.TempDir()
	for _, dir := range []string{"pci/sda/sda1/partition", "pci/sdb/sdb1/partition", "virtual/block/md0/slaves", "virtual/block/loop0/slaves"} {
		if err := os.MkdirAll(filepath.Join(sys, dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for _, part := range []string{"sda/sda1", "sdb/sdb1"} {
		if err := os.Symlink(filepath.Join(sys, "pci", part), filepath.Join(sys, "virtual/block/md0/slaves", filepath.Base(part))); err != nil {
			t.Fatal(err)
		}
	}
	for device, want := range map[string]string{"pci/sda/sda1": "sda", "virtual/block/md0": "sda sdb", "virtual/block/loop0": "", "none": ""} {
		if names, known := drives(filepath.Join(sys, device)); known != (want != "") || known && strings.Join(names, " ") != want {
			t.Errorf("%s: %q %t, want %q", device, names, known, want)
		}
	}
}

func TestChangedInodesAreHashedAtTheScrubsRate(t *testing.T) {
	for _, isTorrent := range []bool{false, true} {
		t.Run(fmt.Sprint("torrent ", isTorrent), func(t *testing.T) {
			bubble(t, func(r *rig) {
				entries := []torrenttest.Entry{{Path: "big", Data: make([]byte, 2*chunkBytes)}}
				torrenttest.Lay(r.t, filepath.Join(r.dir, "pack"), entries)
				if isTorrent {
					r.torrent(torrenttest.Options{Version: torrenttest.V1, Name: "pack", PieceBytes: chunkBytes}, entries)
				}
				r.ack.ScrubRate = chunkBytes / 100
				r.start()
				id := r.commit()
				name := filepath.Join(r.dir, "pack/big")
				was, err := os.Stat(name)
				r.must(err)
				r.put("pack/new", entries[0].Data)
				r.must(os.Chtimes(filepath.Join(r.dir, "pack/new"), time.Time{}, was.ModTime()))
				r.must(os.Rename(filepath.Join(r.dir, "pack/new"), name))
				r.order(id)
				// The directory takes 200 s to hash. The torrent is not hashed, and its scrub takes 100 s.
				got := r.after(150*time.Second, id)
				_, err = r.backend.ContentTree(r.t.Context(), id, backend.TreeOptions{CachedOnly: true})
				if backend.CodeOf(err) != pb.ErrorCode_ERROR_CODE_BUSY || (got.ReadAt != nil) != isTorrent {
					r.t.Fatalf("after 150 s: %v, %v", err, got)
				}
				// Whoever else needs the digests does not wait for that.
				began, done := time.Now(), r.Leave(id)
				_, err = r.backend.ContentTree(r.t.Context(), id, backend.TreeOptions{})
				if done(); err != nil || time.Since(began) > 10*time.Second {
					r.t.Errorf("hashed in %v: %v", time.Since(began), err)
				}
				if got := r.after(time.Hour, id); got.ReadAt == nil || len(got.Findings) > 0 {
					r.t.Errorf("%v", got)
				}
			})
		})
	}
}
