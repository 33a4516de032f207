package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"signalbox/appliance/archive"
	"signalbox/appliance/daemonconfig"
	"signalbox/transport/api/shape"
)

func TestARestoreOffersNoFolderOfAnotherDirectory(t *testing.T) {
	r, both := twoDirectories(t)
	r.idle()
	r.Do("PATCH", "/archive/queue", fields{"paused": true}, 200, nil)
	both[1].Put("content", "tax/2027", []byte("not backed up yet, and nobody else's"))
	r.are(verified, "copying")
	var made shape.Restore
	r.Do("POST", "/archive/restores", shape.NewRestore{Path: both[0].path}, 202, &made)
	var preview fields
	r.Eventually("the preview", func() bool {
		r.Do("GET", "/batches/"+made.Batch.ID, nil, 200, &preview)
		return preview["state"] != "previewing"
	})
	if text := fmt.Sprint(preview); strings.Contains(text, both[1].dir.DaemonName()) {
		t.Errorf("the preview names the other directory: %s", text)
	}
}

func TestADiskInItsDrawerHoldsUpNoRestore(t *testing.T) {
	r := newBackupRig(t)
	s := r.folder("desk", "/docs")
	s.fill("the first version")
	s.Start()
	r.add(s, true)
	r.to = r.serve(archive.Directory{Machine: "desk", Path: "/usb"}, "", func(path string) daemonconfig.Example {
		return daemonconfig.Example{Destination: path}
	})
	r.to.Options.Dialer = mounting{r.to.Options.Dialer}
	r.to.Start()
	r.add(s, true)
	r.are(verified, verified)
	r.idle()
	want := listing(t, s.Path("content", "2025"))

	r.to.Stop()
	must(t, os.Rename(r.to.path, r.to.path+".drawer"))
	must(t, os.Mkdir(r.to.path, 0o755))
	r.to.Start()
	r.awaitMissingRoot()
	must(t, os.RemoveAll(s.Path("content", "2025")))
	s.Put("content", "other/a", []byte("or the disk would seem to be new"))
	r.restoreDirectory(shape.NewRestore{Path: s.path})
	sameListing(t, listing(t, s.Path("content", "2025")), want)
}
