package server

import (
	"context"
	"fmt"
	"path/filepath"

	"signalbox/appliance/config"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/ops/doctor"
	"signalbox/appliance/ops/mastersecret"
	"signalbox/store"
)

func (b *base) masterSecret() *mastersecret.Service {
	return &mastersecret.Service{Store: b.db, Secrets: b.master, Log: b.auditLog, Accepted: func() { b.notices.End(doctor.Secret) }}
}

// checkSecret warns of a master secret that is not the database's.
func (b *base) checkSecret(ctx context.Context) error {
	s, err := b.masterSecret().Start(ctx)
	if err != nil {
		return fmt.Errorf("fingerprint of the master secret: %w", err)
	}
	if !s.Matches {
		b.log.Error().Str("fingerprint", s.Current).Str("expected", s.Expected).Msg("this master secret is not the one the database was written under: " +
			"agents and API keys made before are refused; put the right secret back, or name it among the previous ones")
		b.notices.Keep(doctor.WrongSecret())
	}
	return nil
}

// Fingerprints identify the master secrets that are set in c, as the audit log does.
func Fingerprints(c *config.Config) []string { return configuredMaster(c).AuditKeys().Fingerprints() }

// CompareSecret asks of a backup, or of a database that is not served, what a start would. It changes nothing.
// The error is fs.ErrNotExist if there is no master secret to compare.
func CompareSecret(ctx context.Context, c *config.Config, database string) (s mastersecret.Status, err error) {
	master := configuredMaster(c)
	if c.Secret.Secret.IsZero() {
		text, err := readSecret(filepath.Join(c.DataDir, SecretFile))
		if err != nil {
			return s, err
		}
		master.Current = secret.NewBytes([]byte(text.Reveal()))
	}
	err = store.Peek(ctx, database, func(tx store.Reader) error {
		s, err = mastersecret.Compare(tx, master)
		return err
	})
	return s, err
}
