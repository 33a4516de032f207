package scrub

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive/files/versions"
)

// retire puts old versions of the folder "papers" into the trash as a refresh does, and returns their names.
func (r *rig) retire(data []byte, paths ...string) (names []string) {
	l := &versions.Log{Job: uuid.NewString(), At: time.Now(), Folder: "papers"}
	for _, name := range paths {
		c := versions.Change{Path: name, Kind: versions.Replaced, SHA256: fmt.Sprintf("%x", sha256.Sum256(data))}
		l.Changes = append(l.Changes, c)
		r.put(l.Trashed(c), data)
		names = append(names, l.Trashed(c))
	}
	r.must(versions.Write(r.root, l.Folder, l))
	return names
}

func TestACorruptVersionIsFoundByTheOrdinaryScrub(t *testing.T) {
	bubble(t, func(r *rig) {
		r.put("papers/a", []byte("as it is"))
		names := r.retire([]byte("as it was"), "a", "b", "expired")
		r.must(os.Remove(filepath.Join(r.dir, names[2])))
		r.ack.ScrubAge.Seconds = 3600
		r.start()
		id := r.commit()
		r.flip(names[1], 3, 0)
		got := r.after(2*time.Hour, id)
		if got.CorruptVersionCount != 1 || got.CorruptVersion != filepath.Join(r.dir, names[1]) || got.RottenCount != 0 || got.ReadAt == nil {
			t.Fatalf("after the rot: %v", got)
		}
		r.commit()
		if got := r.after(time.Second, id); got.CorruptVersionCount != 1 {
			t.Errorf("after a commit: %v", got)
		}
		r.must(os.Remove(filepath.Join(r.dir, names[1])))
		if got := r.scrubbed(id); got.CorruptVersionCount != 0 {
			t.Errorf("after its removal: %v", got)
		}
	})
}

func TestWhatWasNeverASoundVersionIsNotReported(t *testing.T) {
	bubble(t, func(r *rig) {
		r.put("papers/a", []byte("as it is"))
		good := fmt.Sprintf("%x", sha256.Sum256([]byte("as it was")))
		l := &versions.Log{Job: uuid.NewString(), At: time.Now(), Folder: "papers", Changes: []versions.Change{
			{Path: "corrupt before", Kind: versions.Replaced, SHA256: good, Corrupt: true},
			{Path: "lost", Kind: versions.Replaced, Lost: good},
			{Path: "overwritten", Kind: versions.Deleted, SHA256: good, Lost: good},
			{Path: "repaired", Kind: versions.Repaired, SHA256: good},
			{Path: "rotten", Kind: versions.Replaced, SHA256: good},
		}}
		for _, c := range l.Changes {
			r.put(l.Trashed(c), []byte("other bytes"))
		}
		r.must(versions.Write(r.root, l.Folder, l))
		r.start()
		if got := r.scrubbed(r.commit()); got.CorruptVersionCount != 1 || filepath.Base(got.CorruptVersion) != "rotten" {
			t.Errorf("got %v", got)
		}
	})
}

func TestVersionsAreReadWithinTheRateAndAcrossAKill(t *testing.T) {
	bubble(t, func(r *rig) {
		const chunks = 6
		r.put("papers/a", []byte("as it is"))
		r.retire(bytes.Repeat([]byte("01234567"), chunks*chunkBytes/8), "a")
		r.ack.ScrubRate = chunkBytes / 20
		r.start()
		id := r.commit()
		r.order(id)
		if got := r.after(90*time.Second, id); !got.Scrubbing {
			t.Fatalf("too fast: %v", got)
		}
		r.kill()
		r.reads.Store(0)
		r.start()
		if got := r.after(10*time.Minute, id); got.Scrubbing || got.CorruptVersionCount != 0 || got.ReadAt == nil || r.reads.Load() >= chunks {
			t.Errorf("after %d more reads: %v", r.reads.Load(), got)
		}
	})
}
