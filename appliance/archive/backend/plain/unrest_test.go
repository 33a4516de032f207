//go:build linux

package plain

import (
	"fmt"
	"os"
	"sync/atomic"
	"testing"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/content"
	"signalbox/appliance/archive/files/verify"
)

// arriveSlowly adds files to the folder t between listings, as a job does on a slow disk, until one is set aside.
func (d *dirs) arriveSlowly(t *testing.T) (names []string) {
	t.Helper()
	for n := range 2*maxStrikes + 1 {
		names = append(names, fmt.Sprint("t/", n))
		write(t, d.root+"/"+names[n], []byte("photo"))
		d.read(t, "t")
	}
	if r := d.only(t); r.UncarriedCount != 1 {
		t.Fatalf("no file is set aside: %v", r)
	}
	return names
}

func TestVerifiedFilesAreNotSetAside(t *testing.T) {
	t.Parallel()
	d := setup(t, nil)
	names := d.arriveSlowly(t)
	for n := range maxStrikes + 1 { // another program's log
		write(t, d.root+"/t/log", make([]byte, n))
		d.read(t, "t")
	}

	delivered := &content.State{Root: d.o.Roots[0].Dir}
	var sent verify.Content
	for _, name := range names {
		delivered.Files = append(delivered.Files, &content.File{Path: name})
		sent.Files = append(sent.Files, verify.Entry{Path: name, Bytes: 5})
	}
	proven, err := verify.Run(t.Context(), sent, delivered, verify.Options{Clock: d.clock})
	must(t, err)
	_, err = d.AddStopped(t.Context(), backend.Addition{Name: "t", Location: backend.Location{RootID: "main"}, Proven: proven})
	must(t, err)
	if r := d.only(t); int(r.FileCount) != len(names) || r.UncarriedCount != 1 {
		t.Errorf("%d files and %d set aside, want %d and the log", r.FileCount, r.UncarriedCount, len(names))
	}
}

func TestRestoredFilesAreTakenBack(t *testing.T) {
	t.Parallel()
	d := setup(t, nil)
	names := d.arriveSlowly(t)
	d.TakeBack(archive.FolderID("main", "t"))
	if files := d.read(t, "t").Files.Len(); files != len(names) {
		t.Errorf("%d files, want %d", files, len(names))
	}
}

func TestOneEditUnderTwoReadersSetsNothingAside(t *testing.T) {
	t.Parallel()
	d := setup(t, nil)
	write(t, d.root+"/t/photo", []byte("before"))
	var readers []*snapshot
	for range maxStrikes {
		s, err := d.current(t.Context(), archive.FolderID("main", "t"), true)
		must(t, err)
		readers = append(readers, s)
	}
	write(t, d.root+"/t/photo", []byte("after"))
	for _, s := range readers {
		if d.complete(t.Context(), s, backend.TreeOptions{}) == nil {
			t.Fatal("the reader has missed the edit")
		}
		if r := d.only(t); r.UncarriedCount != 0 {
			t.Fatalf("the file is set aside: %v", r)
		}
	}
}

// A snapshot made of hard links has every file hashed again.
func TestALinkAfterAnEditSetsNothingAside(t *testing.T) {
	t.Parallel()
	d := setup(t, nil)
	for _, text := range []string{"before", "after"} {
		write(t, d.root+"/t/photo", []byte(text))
		d.read(t, "t")
	}
	must(t, os.Link(d.root+"/t/photo", t.TempDir()+"/photo"))
	write(t, d.root+"/t/other", []byte("new"))
	if files := d.read(t, "t").Files.Len(); files != 2 {
		t.Errorf("%d files, want 2", files)
	}
}

func TestAMappedFileIsHashedAgainOnceItIsClosed(t *testing.T) {
	t.Parallel()
	var reads atomic.Int64
	d := setup(t, func(o *Options) { counting(o, t, o.Roots[0].Dir.Dir(), &reads) })
	write(t, d.root+"/t/photo", []byte("still"))
	write(t, d.root+"/t/index", []byte("mapped"))
	d.read(t, "t")
	writer, err := os.OpenFile(d.root+"/t/index", os.O_RDWR, 0)
	must(t, err)
	d.SetAsideMapped(archive.FolderID("main", "t"), "t/index")
	if r := d.only(t); r.FileCount != 1 || r.UncarriedCount != 1 {
		t.Errorf("while it is open: %v", r)
	}
	must(t, writer.Close())
	reads.Store(0)
	if files := d.read(t, "t").Files.Len(); files != 2 || reads.Load() != 1 {
		t.Errorf("%d files after %d reads, want 2 after 1", files, reads.Load())
	}
}
