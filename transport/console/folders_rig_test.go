package console_test

import (
	"context"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/daemonconfig"
	"signalbox/transport/api/shape"
	"signalbox/transport/archiveclient"
)

// folderRig is an operator with a backup as `folders add` makes it.
type folderRig struct {
	archiveRig
	from, to archive.Directory
	id       string
}

func newFolderRig(t *testing.T, script string) *folderRig {
	needs.Time(t)
	t.Parallel()
	s := appliancetest.Start(t)
	top := appliancetest.ShortDir(t)
	r := &folderRig{from: archive.Directory{Machine: "desk", Path: top + "/My Documents"}, to: archive.Directory{Machine: "nas", Path: top + "/my backup"}}
	r.archiveRig = archiveRig{visitor: signedIn(t, s, "operator"), nas: s.NewMachine(r.from.DaemonName()), attic: s.NewMachine(r.to.DaemonName())}
	testkit.NoError(t, os.Mkdir(r.from.Path, 0o700), os.Mkdir(r.to.Path, 0o700))
	r.shell(script)
	r.attic.Options.Dialer = anotherDisk{testkit.Must(archiveclient.New(archiveclient.Options{URL: r.attic.Config.Control, TokenFile: r.attic.Config.TokenFile}))}
	for m, e := range map[*appliancetest.Machine]daemonconfig.Example{
		r.nas:   {Roots: []daemonconfig.Root{{ID: r.from.RootID(), Kind: daemonconfig.Content, Path: r.from.Path}}},
		r.attic: {Destination: r.to.Path},
	} {
		e = e.WithDefaultRoots()
		m.Config.Roots, m.Config.Destination, m.Options.QuietWith = e.Roots, e.Destination, appliancetest.NewJump(time.Minute)
		for _, root := range e.Roots {
			testkit.NoError(t, os.MkdirAll(root.Path, 0o700))
		}
		m.Start()
	}
	s.Eventually("the setup", func() bool {
		var setup shape.FolderSetup
		s.Do("POST", "/archive/folders", shape.NewFolder{From: shape.Directory(r.from), To: shape.Directory(r.to), SeparateDisks: true}, http.StatusOK, &setup)
		if setup.ID != nil {
			r.id = *setup.ID
		}
		return setup.Stage == shape.SetupDone
	})
	r.backsUp("true")
	return r
}

func (r *folderRig) shell(script string) string {
	r.t.Helper()
	c := exec.Command("sh", "-ec", script)
	c.Dir = r.from.Path
	out, err := c.CombinedOutput()
	if err != nil {
		r.t.Fatalf("%s: %v: %s", script, err, out)
	}
	return strings.TrimSpace(string(out))
}

// backsUp has a snapshot taken of what a script leaves.
func (r *folderRig) backsUp(script string) {
	r.t.Helper()
	r.shell(script)
	r.s.Eventually("the snapshot", func() bool {
		var all []shape.Folder
		r.s.Do("POST", "/archive/folders/check", nil, http.StatusOK, &all)
		return !all[0].Running && (all[0].State == "safe" || all[0].Held)
	})
}

// contents names each file with its checksum.
func (r *folderRig) contents() string {
	return r.shell(`find . -name .archive-control -prune -o -type f -exec cksum {} + | sort -k3`)
}

// anotherDisk has a daemon report a disk that the server cannot tell from the others.
type anotherDisk struct{ daemon.Dialer }

func (d anotherDisk) Dial(ctx context.Context) (daemon.Conn, error) {
	c, err := d.Dialer.Dial(ctx)
	return anotherDiskConn{c}, err
}

type anotherDiskConn struct{ daemon.Conn }

func (c anotherDiskConn) Send(ctx context.Context, e *pb.Envelope, lane daemon.Lane) error {
	for _, d := range e.GetCopyReports().GetHardware().GetRoots() {
		d.Device, d.Drives, d.Remote = d.Device+1, nil, true
	}
	return c.Conn.Send(ctx, e, lane)
}
