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
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/input"
	"signalbox/appliance/ops/backup/offsite"
	"signalbox/appliance/ops/doctor"
	"signalbox/appliance/ops/recovery"
	"signalbox/appliance/ops/recovery/litestream"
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
		AdminKeyFile:                    false,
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
	delete(data, AdminKeyFile)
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
		text = "The recovery kit has not been saved. A new machine needs its secrets to use the backups."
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
	return "The backups are on this machine, and would be lost with it. " + doctor.OffsiteRemedy(c.OffsiteSet)
}
