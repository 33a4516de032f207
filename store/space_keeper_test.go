package store

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"signalbox/appliance/appliancetest/kernel"
	"signalbox/appliance/appliancetest/needs"
)

// smallDisk is a database on a file system of 32 MiB, whose keeper takes its turns by hand.
type smallDisk struct {
	spaceKeeper
	t *testing.T
	o Options
}

func newSmallDisk(t *testing.T) *smallDisk {
	needs.Root(t)
	d := &smallDisk{t: t, o: tempOptions(t)}
	dir := filepath.Dir(filepath.Dir(d.o.Path))
	if err := kernel.MountTmpfs(dir, "size=32m"); err != nil {
		t.Skipf("needs the right to mount a tmpfs: %v", err)
	}
	t.Cleanup(func() { _ = kernel.Detach(dir) })
	d.open()
	return d
}

func (d *smallDisk) open() {
	d.spaceKeeper = spaceKeeper{db: openWith(d.t, d.o), reserve: reserveOf(d.o.Path)}
}

func (d *smallDisk) exec(ctx context.Context, query string) error {
	return d.db.Update(ctx, "test", func(tx *Tx) error { _, err := tx.Exec(query); return err })
}

// add writes up to n rows of 64 KiB.
func (d *smallDisk) add(n int) (err error) {
	for ; n > 0 && err == nil; n-- {
		err = d.exec(d.t.Context(), "INSERT INTO items(name, data) VALUES('', zeroblob(65536))")
	}
	return err
}

// deleteSome logs more than half of the reserve.
func (d *smallDisk) deleteSome(ctx context.Context) error {
	return d.exec(ctx, "DELETE FROM items WHERE id IN (SELECT id FROM items ORDER BY id LIMIT 18)")
}

func (d *smallDisk) fill() {
	f, err := os.CreateTemp(filepath.Dir(d.o.Path), "ballast")
	for block := make([]byte, 1<<20); err == nil; {
		_, err = f.Write(block)
	}
	if f.Close(); !errors.Is(err, unix.ENOSPC) {
		d.t.Fatal(err)
	}
}

func (d *smallDisk) turns(n int) (err error) {
	for range n {
		d.inVainAt = time.Time{}
		err = d.turn(d.t.Context())
	}
	return err
}

func (d *smallDisk) must(errs ...error) {
	d.t.Helper()
	if err := errors.Join(errs...); err != nil {
		d.t.Fatal(err)
	}
}

func TestAFullDiskIsLeftAgain(t *testing.T) {
	for name, fill := range map[string]func(*smallDisk){
		"while it runs":            func(d *smallDisk) { d.must(d.db.Checkpoint(d.t.Context()), d.turns(1)); d.fill() },
		"with all rows in the log": func(d *smallDisk) { d.must(d.turns(1)); d.fill() },
		"while it is stopped": func(d *smallDisk) {
			d.must(d.db.Checkpoint(d.t.Context()), d.turns(1), d.db.Close())
			d.fill()
			d.open()
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := newSmallDisk(t)
			d.must(d.add(160))
			fill(d)
			d.prune = d.deleteSome
			d.must(d.turns(12))
			if disk := d.db.measureDisk(0); disk.Low || d.db.ReserveBytes() != 2<<20 {
				t.Errorf("%+v, with a reserve of %d", disk, d.db.ReserveBytes())
			}
		})
	}
}

func TestWritersCannotUseUpWhatAStartNeeds(t *testing.T) {
	d := newSmallDisk(t)
	d.must(d.add(64), d.db.Checkpoint(t.Context()), d.turns(1))
	for round := range 3 {
		d.fill()
		_ = d.turns(1)
		if round == 0 {
			for range 300 { // more log than there is room for
				mustUpdate(t, d.db, insert("small"))
			}
		}
		for range 4 {
			if err := d.add(100); !isFull(err) {
				t.Fatal(err)
			}
			_ = d.turns(1)
		}
		d.must(d.db.Close())
		d.fill()
		d.open()
		mustUpdate(t, d.db, insert("started"))
		_ = d.turns(1)
	}
}

func TestKeepingSpaceOnADiskWithRoom(t *testing.T) {
	d := newSmallDisk(t)
	d.must(d.add(64), d.db.Checkpoint(t.Context()), d.turns(1), d.db.Close())
	if d.open(); d.db.ReserveBytes() != 2<<20 {
		t.Errorf("%d bytes after a start with room", d.db.ReserveBytes())
	}
	d.must(d.exec(t.Context(), "DELETE FROM items"), d.turns(3))
	if size := fileSize(d.o.Path); size > 1<<20 {
		t.Errorf("an empty database has %d bytes", size)
	}
}

func TestTheReserveOutlastsAProgramThatFillsTheDiskSlowly(t *testing.T) {
	d := newSmallDisk(t)
	d.must(d.db.Checkpoint(t.Context()), d.turns(1))
	d.must(os.WriteFile(d.o.Path+"-ballast", make([]byte, d.db.measureDisk(0).Free-256<<10), 0o600), d.turns(1))
	d.fill()
	d.must(d.turns(1), d.add(2))
}
