package api

import (
	"io"
	"mime"
	"path"
	"strconv"
	"strings"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/backups"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/snapshot/history"
	"signalbox/appliance/archive/wire/valid"
	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

const mediaBytes = "application/octet-stream"

func (a *API) locateVersion(c *call, in shape.SnapshotDownload) (*backups.Located, error) {
	l, err := a.locate(c, in.BackupPath, in.AsOf)
	if err != nil {
		return nil, err
	}
	return l, l.Ambiguity
}

func (a *API) downloadSnapshotFile(c *call, in shape.SnapshotDownload) (out written[none], err error) {
	l, err := a.locateVersion(c, in)
	if err != nil {
		return out, err
	}
	if l.File.GetSha256() == "" {
		return out, fault.Field("path", "must be a file; `signalbox snapshots extract PATH --into DIRECTORY` gets directories and links")
	}
	if err := a.auditDownload(c, l, 1, l.File.GetBytes()); err != nil {
		return out, err
	}
	name := strings.ToValidUTF8(pathrule.Raw(path.Base(l.File.GetPath())), "_")
	d := &download{api: a, call: c, name: name, length: strconv.FormatUint(l.File.GetBytes(), 10)}
	return out, d.send(func() error { return history.Remote(l.Fetch).Download(c.Context(), l.File, d) })
}

func (a *API) fetchSnapshotContents(c *call, in shape.SnapshotFetch) (out written[none], err error) {
	q, bytes := &pb.FetchContents{PagesSha256: in.Pages, Verify: in.Verify}, uint64(0)
	for _, f := range in.Files {
		q.Files, bytes = append(q.Files, &pb.SnapshotFile{Path: f.Path, Bytes: uint64(f.Bytes), Sha256: f.SHA256}), bytes+uint64(f.Bytes)
	}
	if err := valid.Message(q); err != nil {
		return out, fault.Field(strings.Replace(valid.AsError(err).Field, "pages_sha256", "pages", 1), "%s", valid.AsError(err).Rule)
	}
	l, err := a.locateVersion(c, in.SnapshotDownload)
	if err == nil && len(q.Files) > 0 {
		err = a.auditDownload(c, l, len(q.Files), bytes)
	}
	if err != nil {
		return out, err
	}
	d := &download{api: a, call: c, name: "contents"}
	return out, d.send(func() error {
		body, err := l.Fetch(c.Context(), q)
		if err != nil {
			return err
		}
		defer func() { _ = body.Close() }()
		_, err = io.CopyBuffer(d, body, make([]byte, 256<<10))
		return err
	})
}

// auditDownload comes first, so that no file leaves without its entry.
func (a *API) auditDownload(c *call, l *backups.Located, files int, bytes uint64) error {
	return a.appendAudit(c.Context(), c, "archive.snapshot.download", "daemon", l.Daemon.ID.String(), map[string]any{
		"path": archive.Clip(path.Join(l.Directory, l.File.GetPath()), 1024), "as_of": shape.Time(l.File.GetAsOf().AsTime()), "files": files, "bytes": bytes})
}

// download is an attachment whose headers go out with its first bytes, so that an error before them is an ordinary response.
type download struct {
	api          *API
	call         *call
	name, length string // length is empty if it is not known
	begun        bool
}

func (d *download) send(write func() error) error {
	done, err := d.api.streams.take(d.call.who.ID)
	if err != nil {
		return err
	}
	defer done()
	switch err = write(); {
	case err != nil && d.begun:
		d.api.cutOff(d.call, err)
	case err != nil && fault.CodeOf(err) == fault.Internal: // the destination's own words
		return fault.New(fault.Conflict, "%s cannot be downloaded: %s", d.name, err)
	}
	return err
}

// Write checks the credential again, since a download can outlast it.
func (d *download) Write(data []byte) (int, error) {
	if err := d.api.readmit(d.call); err != nil {
		return 0, err
	}
	if h := d.call.w.Header(); !d.begun {
		d.begun = true
		h.Set("Content-Type", mediaBytes)
		h.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": d.name}))
		h.Set("Cache-Control", "no-store")
		h.Set("X-Content-Type-Options", "nosniff")
		if d.length != "" {
			h.Set("Content-Length", d.length)
		}
	}
	return d.call.w.Write(data)
}
