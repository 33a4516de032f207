package server

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"signalbox/appliance/attention"
	"signalbox/appliance/condition"
	"signalbox/appliance/config"
	"signalbox/appliance/held"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/input"
	"signalbox/appliance/ops/backup/offsite"
	"signalbox/appliance/ops/datadir"
	"signalbox/appliance/ops/doctor"
	"signalbox/appliance/ops/recovery"
	"signalbox/appliance/ops/recovery/litestream"
	"signalbox/appliance/room/feed"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
	"signalbox/transport/certs"
)

// RecoveringDir is in the data directory until `signalbox recover` has finished.
const RecoveringDir = "recovering"

func refuseUnfinishedRecovery(dataDir string) error {
	if _, err := os.Lstat(filepath.Join(dataDir, RecoveringDir)); err != nil {
		return nil
	}
	return fault.New(fault.Conflict, "the recovery of %s is unfinished: wait for `signalbox recover KIT`, or run it again", dataDir)
}

func (p *backups) recoveryKits() *recovery.Service {
	return &recovery.Service{Store: p.db, Log: p.auditLog, Collect: p.collectKit, Copies: p.copies}
}

// collectKit takes the settings that are in effect, wherever they came from. If a file cannot be read, it returns the rest beside the error.
func (b *base) collectKit() (_ *recovery.Kit, err error) {
	if b.cfg.Rehearsal() {
		return nil, fault.New(fault.Conflict, "a rehearsal lacks production's settings, so its kit could not recover production")
	}
	if b.notices.Has(doctor.Secret) {
		return nil, fault.New(fault.Conflict, "the master secret does not match the database, so a kit with it could not recover this server: "+
			"put the right secret back and restart (an earlier kit has it); if it is lost, run `signalbox secret accept-loss`")
	}
	c := *b.effect.Load()
	c.Secret.Secret = config.NewSecret(string(b.master.Current.Reveal()))
	named := c.NamedFiles()
	for _, path := range slices.AppendSeq([]*string{&c.DataDir, &c.Backup.Dir, &c.Server.AdminSocket, &c.Server.TLSTrustDir}, maps.Values(named)) {
		if *path != "" && err == nil {
			*path, err = filepath.Abs(*path)
		}
	}
	k := &recovery.Kit{CreatedAt: b.clock.Now().UTC(), Version: b.version, ReplicaGeneration: litestream.ReadState(c.DataDir).Generation,
		Settings: config.Export(&c), Data: map[string]string{}, Files: map[string]string{}}
	k.Epoch, k.PruningPaused = b.db.Epoch(), b.pruning.Paused()
	k.Host, _ = os.Hostname()
	take := func(into map[string]string, name, path string, needed bool) {
		if content, failed := input.ReadBytes(path, 1<<20); failed == nil {
			into[name] = string(content)
		} else if needed || !errors.Is(failed, fs.ErrNotExist) {
			err = cmp.Or(err, failed)
		}
	}
	for key, path := range named {
		take(k.Files, key, *path, true)
	}
	needed := map[string]bool{
		datadir.AdminKeyFile:            false,
		DaemonTokenFile:                 c.Archive.Enabled && c.Archive.Token.IsZero(),
		offsite.KeyFile:                 c.Offsite.Enabled() && c.Offsite.EncryptionKey.IsZero(),
		certs.Dir + "/" + certs.KeyFile: c.Server.OwnAuthority(),
	}
	accounts, _ := fs.Glob(os.DirFS(c.DataDir), certs.Dir+"/acme-*/account") // a CAA record may name it; certificates are ordered anew
	for _, name := range accounts {
		needed[name] = false
	}
	for name, must := range needed {
		take(k.Data, name, filepath.Join(c.DataDir, name), must)
	}
	k.Digest = kitDigest(k)
	return k, err
}

// kitDigest leaves out what operators change in passing and no peer depends on. The master secret in it keeps the rest from being guessed.
func kitDigest(k *recovery.Kit) string {
	settings, data := maps.Clone(k.Settings), maps.Clone(k.Data)
	delete(settings, "log.level")
	delete(data, datadir.AdminKeyFile)
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%x %x %x %d", settings, data, k.Files, k.ReplicaGeneration)))
}

// copies counts the bucket once a backup has arrived there. The replica is no backup: it has no attachments, and no earlier days.
func (p *backups) copies() (c recovery.Copies) {
	c.OffsiteSet = p.offsite != nil
	c.Replica, _ = p.replica()
	if p.schedule != nil && p.offsite.Status().Last.IsZero() {
		c.SameDisk = doctor.SameDisk(p.directory.DataDir, p.directory.Path())
		c.LocalOnly = c.SameDisk || !doctor.OnNetwork(p.directory.Path())
	}
	return c
}

func (p *backups) checkKit(ctx context.Context) (attention.Finding, error) {
	status, err := p.recoveryKits().Status(ctx)
	if err != nil || status.Current || status.Lacks != "" {
		return attention.Finding{}, err
	}
	text := "The recovery kit is out of date. Settings or keys have changed since it was saved."
	if status.SavedAt.IsZero() {
		text = "The recovery kit has not been saved. A new machine needs its secrets to restore this server."
	}
	return attention.Finding{Text: text, Remedy: "Run `" + condition.RecoveryKit.Remedy + "` on the server."}, nil
}

func (p *backups) checkKitKeys(ctx context.Context) (attention.Finding, error) {
	status, err := p.recoveryKits().Status(ctx)
	if err != nil || status.Lacks == "" {
		return attention.Finding{}, err
	}
	return attention.Finding{
		Text:   "The saved recovery kit lacks " + status.Lacks + ", so a new machine could not recover the new backups with it.",
		Remedy: "Run `" + condition.RecoveryKitUnfit.Remedy + "` on the server, and keep the old kit for older backups.",
	}, nil
}

func (p *backups) localAdvice() string {
	c := p.copies()
	if !c.LocalOnly {
		return ""
	}
	return "The server's own backups are on this machine, and would be lost with it. " + doctor.OffsiteRemedy(c.OffsiteSet)
}

// noticeRestore notices a database that was restored and gives it a new epoch, and room agents new numbers; buildHeld then
// holds what came due. Unless a restore has carried the revocations over, that needs attention.
// It must end before anybody reads the epoch.
//
// The order makes a crash anywhere harmless: the decision to recover is durable before the first step, and the file
// is written last. A crash before that may have the next start do it once more, which only leaves a larger hole in numberings
// that nobody has seen.
func (p *rooms) noticeRestore(ctx context.Context, f *feed.Feed) error {
	path := filepath.Join(p.cfg.DataDir, datadir.StampFile)
	why, carried, err := recovery.WentBack(ctx, p.db, path)
	if err != nil {
		return fmt.Errorf("stamp of the database: %w", err)
	}
	why = cmp.Or(p.wentBack, why)
	if why != "" {
		p.log.Warn().Str("because", why).Msg("the database went back to an earlier state: clients that resume from a cursor are notified of a gap")
		if err := p.db.Update(ctx, "note restore", func(tx *store.Tx) error {
			if p.wentBack != "" || !carried {
				if err := recovery.NoteLoss(tx, why); err != nil {
					return err
				}
			}
			return held.NoteRestore(tx)
		}); err != nil {
			return err
		}
		if err := p.db.Update(ctx, "note open mentions", timeline.NoteOpenMentions); err != nil {
			return err
		}
		if err := p.db.NewEpoch(ctx); err != nil {
			return err
		}
	}
	if err := p.db.Update(ctx, "audit a restore", func(tx *store.Tx) error { return recovery.AuditCarried(tx, p.auditLog) }); err != nil {
		return err
	}
	if err := f.Recover(ctx, why != ""); err != nil {
		return fmt.Errorf("recover the numbering of room agents: %w", err)
	}
	if err := p.db.KeepStamp(ctx, path); err != nil {
		return fmt.Errorf("stamp of the database: %w", err)
	}
	return nil
}

func (b *base) checkLoss(ctx context.Context) (f attention.Finding, err error) {
	err = b.db.View(ctx, func(tx store.Reader) (err error) {
		if f.Text, err = recovery.Loss(tx); err != nil || f.Text == "" {
			return err
		}
		f.Text += " Acknowledged data may be gone, and revoked keys, disabled users and deleted messages may be back."
		f.Remedy = "Check who has access, repeat what was undone, and run `signalbox db review`."
		f.Since, err = held.RestoredAt(tx)
		return err
	})
	return f, err
}
