package api

import (
	"bufio"
	"cmp"
	"net/http"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
)

// MayDownloadBackups admits only those who hold every right: a backup has all projects, private rooms and password hashes.
func MayDownloadBackups(who access.Principal) error {
	if cmp.Or(access.MayGiveMembership(who, access.Admin, nil), access.MayMakeRoomAdmin(who)) != nil {
		return fault.New(fault.Forbidden, "only an admin of all projects and of rooms may download a backup")
	}
	return nil
}

// SendBackup responds with a backup as a tar file. It has no route: the console calls it once its visitor has signed in again.
// After an error nothing has been written.
func (a *API) SendBackup(w http.ResponseWriter, r *http.Request, prove Proof, name string) error {
	d := backupDownload{&call{Request: r, w: w}, prove}
	if err := d.admit(); err != nil {
		return err
	}
	f, err := a.OwnBackup(r.Context(), name)
	if err != nil {
		return err
	}
	done, err := a.streams.take(d.call.who.ID)
	if err != nil {
		return err
	}
	defer done()
	facts := map[string]any{"path": f.Path, "size_bytes": f.Size}
	if err := a.appendAudit(r.Context(), d.call, "backup.downloaded", "database", "signalbox", facts); err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/x-tar")
	w.Header().Set("Content-Disposition", `attachment; filename="`+f.TarName()+`"`)
	out := bufio.NewWriterSize(d, 256<<10)
	if err := cmp.Or(f.WriteTar(out), out.Flush()); err != nil {
		a.cutOff(d.call, err)
	}
	return nil
}

// backupDownload checks session and rights before each write, since a download can outlast both.
type backupDownload struct {
	call  *call
	prove Proof
}

func (d backupDownload) admit() (err error) {
	if d.call.who, err = d.prove(d.call.Context()); err != nil {
		return err
	}
	return MayDownloadBackups(d.call.who)
}

func (d backupDownload) Write(b []byte) (int, error) {
	if err := d.admit(); err != nil {
		return 0, err
	}
	return d.call.w.Write(b)
}
