package server

import (
	"context"
	"encoding/json"
	"fmt"

	"signalbox/appliance/audit"
	"signalbox/appliance/config"
	"signalbox/store"
)

// Reload takes over what a running appliance can take over of a new configuration: log level, TLS files, allowlists and
// the metrics token. It returns the changed keys that wait for a restart.
func (a *Appliance) Reload(next *config.Config) (waiting []string, err error) {
	a.reload.Lock()
	defer a.reload.Unlock()
	if err := a.manager.Reloading(); err != nil {
		a.log.Debug().Err(err).Msg("could not notify the service manager of the reload")
	}
	defer func() {
		if err := a.manager.Ready(); err != nil {
			a.log.Debug().Err(err).Msg("could not notify the service manager of readiness")
		}
	}()
	if a.cfg.Rehearsal() {
		next = next.ForRehearsal()
	}
	merged := config.Reload(a.effect.Load(), next)
	if err := merged.Validate(); err != nil {
		return nil, fmt.Errorf("reload: %w", err)
	}
	if files := a.services.certificates.files; files != nil {
		if err := files.Use(merged.Server.TLSCertFile, merged.Server.TLSKeyFile); err != nil {
			return nil, fmt.Errorf("reload: %w", err)
		}
	}
	a.setAllowlists(merged)
	a.metricsHandler.SetToken(merged.Metrics.AuthToken.Reveal())
	if a.logLevel != nil {
		a.logLevel.Set(merged.Log.Level)
	}
	changes := config.Diff(a.effect.Load(), next)
	a.effect.Store(merged)
	a.services.settings.saveNow()
	a.recordReload(changes.Reloadable)
	return changes.Restart, nil
}

// recordReload audits which keys a reload changed, never their values. The reload stands even if the row cannot be written.
func (a *Appliance) recordReload(keys []string) {
	if len(keys) == 0 {
		return
	}
	meta, err := json.Marshal(map[string]any{"keys": keys})
	if err == nil {
		err = a.db.Update(context.Background(), "audit reload", func(tx *store.Tx) error {
			return a.auditLog.Append(tx, audit.Entry{
				Action:     "config.reloaded",
				TargetType: "config",
				Result:     audit.Success,
				Outcome:    audit.Allow,
				Metadata:   meta,
			})
		})
	}
	if err != nil {
		a.log.Warn().Err(err).Msg("audit row of a reload not written")
	}
}
