package console

import (
	"slices"

	"signalbox/appliance/access"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/ops/recovery"
	"signalbox/transport/api"
	"signalbox/transport/api/shape"
)

// recoveryPanel is the data of the partial "recovery".
type recoveryPanel struct {
	shape.RecoveryStatus
	MaySave bool
}

// recoveryPanel is nil unless the visitor is an admin of all projects, and on a new server until it holds something or is being
// prepared for recovery. Saving the kit takes an admin of rooms as well, which single sign-on makes nobody, so the others are
// told who can.
func (v *visit) recoveryPanel() (*recoveryPanel, error) {
	if access.Authorize(v.who, condition.RecoveryKit.Resource, false, access.Admin, nil) != nil {
		return nil, nil
	}
	s, err := v.c.API.RecoveryStatus(v.Context())
	if err != nil {
		return nil, err
	}
	if s.Kit == shape.KitMissing && !s.OffsiteSet && s.Replica == "" && v.isServerUnused() {
		return nil, nil
	}
	return &recoveryPanel{s, api.MayExportKit(v.who) == nil}, nil
}

// isServerUnused is true only if every part is known to be empty.
func (v *visit) isServerUnused() bool {
	var summary shape.Summary
	if v.get(apiQuery("/summary", shape.SummaryQuery{CountsOnly: true}), &summary) != nil {
		return false
	}
	if len(summary.Projects) == 0 || slices.ContainsFunc(summary.Projects, func(p shape.ProjectSummary) bool { return p.InUse }) {
		return false
	}
	if v.c.Archive && (summary.Archive == nil || summary.Archive.Daemons > 0) {
		return false
	}
	var status shape.Status // unlike the summary, it counts the rooms that the visitor does not see
	return v.get("/status", &status) == nil && status.Rooms != nil && status.Rooms.Rooms == 0 && status.Rooms.Agents.Total == 0
}

// recoveryKitForm is a page of its own, like downloadBackupForm.
func recoveryKitForm(v *visit) (*form, error) {
	passphrase := v.secret("passphrase").Reveal()
	send := func(v *visit) error { return v.c.API.SendKit(v.w, v.Request, v.prove, passphrase) }
	return &form{Title: "Save the recovery kit", Verb: "Download", Cancel: v.url("system"), CLI: cli("recovery-kit", "save", "kit.age"),
		Text: []string{"The kit holds what a new machine needs to find and open the backups: the master secret, the keys and the configuration. " +
			"With it, one command brings this server back on a new machine.",
			"Keep the file and its passphrase away from the server, for example in a password manager. The download is recorded in the audit log."},
		Fields: []field{
			{Name: "passphrase", Label: "Passphrase for the kit", Kind: "password", Autocomplete: "off", Required: true,
				Help: "At least " + count(recovery.MinPassphrase, "character") + ". Nobody can open the kit without it."},
			{Name: "repeated", Label: "Repeat the passphrase", Kind: "password", Autocomplete: "off", Required: true}},
		Do: func() (*page, error) {
			if err := recovery.CheckPassphrase(passphrase); err != nil {
				return nil, err
			}
			if passphrase != v.secret("repeated").Reveal() {
				return nil, fault.New(fault.Invalid, "the passphrases do not match").At("repeated")
			}
			return &page{download: send}, v.confirmed(func() error { return nil })
		},
	}, api.MayExportKit(v.who)
}
