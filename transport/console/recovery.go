package console

import (
	"signalbox/appliance/access"
	"signalbox/appliance/attention/condition"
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

// recoveryPanel is nil unless the visitor is an admin of all projects. Saving the kit takes an admin of rooms as well, which
// single sign-on makes nobody, so the others are told who can.
func (v *visit) recoveryPanel() (*recoveryPanel, error) {
	if access.Authorize(v.who, condition.RecoveryKit.Resource, false, access.Admin, nil) != nil {
		return nil, nil
	}
	s, err := v.c.API.RecoveryStatus(v.Context())
	return &recoveryPanel{s, api.MayExportKit(v.who) == nil}, err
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
