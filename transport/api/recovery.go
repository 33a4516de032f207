package api

import (
	"context"
	"encoding/base64"
	"net/http"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

// recoveryRoutes keep the kit to the admin socket: the master secret would outlast the API key that fetched it.
func recoveryRoutes() []route {
	return section{title: "Server", where: everywhere, resource: "home", readers: access.Admin, writers: access.Admin}.of(
		route{at: "POST /recovery-kit", id: "exportRecoveryKit", op: withBody[shape.ExportRecoveryKit, shape.RecoveryKit]((*API).exportKit),
			local: true, about: "Export the encrypted recovery kit. See [recovery](backups.md#save-the-recovery-kit)."},
		route{at: "POST /recovery-kit/saved", id: "confirmRecoveryKit", op: withBody[shape.SavedRecoveryKit, shape.RecoveryStatus]((*API).confirmKit),
			local: true, about: "Record that an exported kit was saved."},
		route{at: "POST /db/review", id: "confirmAccessReview", op: noInput[none]((*API).confirmReview),
			about: "Record that [access was reviewed](backups.md#review-access) after the database lost changes. 409 if no review is due."},
	)
}

func (a *API) exportKit(c *call, in shape.ExportRecoveryKit) (shape.RecoveryKit, error) {
	file, digest, err := a.Recovery.Export(c.Context(), c.who, in.Passphrase)
	return shape.RecoveryKit{File: base64.StdEncoding.EncodeToString(file), Digest: digest}, err
}

func (a *API) confirmKit(c *call, in shape.SavedRecoveryKit) (shape.RecoveryStatus, error) {
	if err := a.Recovery.NoteSaved(c.Context(), c.who, in.Digest); err != nil {
		return shape.RecoveryStatus{}, err
	}
	return a.RecoveryStatus(c.Context())
}

func (a *API) confirmReview(c *call) (none, error) {
	return none{}, a.Recovery.NoteReviewed(c.Context(), c.who)
}

// RecoveryStatus is that part of the status, for a page that needs no more of it.
func (a *API) RecoveryStatus(ctx context.Context) (shape.RecoveryStatus, error) {
	s, err := a.Recovery.Status(ctx)
	out := shape.RecoveryStatus{Kit: shape.KitOutdated, KitSavedAt: instant(s.SavedAt), SameDisk: s.SameDisk, LocalOnly: s.LocalOnly,
		OffsiteSet: s.OffsiteSet, Replica: string(s.Replica)}
	if s.SavedAt.IsZero() {
		out.Kit = shape.KitMissing
	} else if s.Current {
		out.Kit = shape.KitCurrent
	}
	return out, err
}

// MayExportKit admits those who may have the backups, which the kit opens.
func MayExportKit(who access.Principal) error {
	if MayDownloadBackups(who) != nil {
		return fault.New(fault.Forbidden, "only an admin of all projects and of rooms may save the recovery kit")
	}
	return nil
}

// SendKit is SendBackup for the recovery kit.
func (a *API) SendKit(w http.ResponseWriter, r *http.Request, prove Proof, passphrase string) error {
	d := backupDownload{&call{Request: r, w: w}, prove}
	if err := d.admit(); err != nil {
		return err
	}
	file, digest, err := a.Recovery.Export(r.Context(), d.call.who, passphrase)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Disposition", `attachment; filename="signalbox-kit-`+a.opts.Clock.Now().UTC().Format("2006-01-02")+`.age"`)
	if _, err = d.Write(file); err == nil {
		err = a.Recovery.NoteSaved(r.Context(), d.call.who, digest)
	}
	if err != nil {
		a.cutOff(d.call, err)
	}
	return nil
}
