package config

import (
	"cmp"
	"errors"
	"net/url"
	"path/filepath"
	"strings"
	"time"
)

// Backup is the [backup] section: backups by schedule.
type Backup struct {
	// Every is the time between two backups; 0 turns the schedule off.
	Every Duration `toml:"every"`
	// Dir is where they go; empty means backups in the data directory. Use Config.BackupDir for the path in effect.
	Dir string `toml:"dir"`
	// KeepDaily, KeepWeekly and KeepMonthly say of how many days, weeks and months the last backup stays.
	KeepDaily   int `toml:"keep_daily"`
	KeepWeekly  int `toml:"keep_weekly"`
	KeepMonthly int `toml:"keep_monthly"`
	// LitestreamReplica is the URL that `backups replicate` writes to and `recover` reads; the server itself only puts it into the kit.
	LitestreamReplica string `toml:"litestream_replica"`
}

func defaultBackup() Backup {
	return Backup{Every: Duration(24 * time.Hour), KeepDaily: 7, KeepWeekly: 4, KeepMonthly: 6}
}

// BackupDir is the directory of backups in effect.
func (c *Config) BackupDir() string { return cmp.Or(c.Backup.Dir, filepath.Join(c.DataDir, "backups")) }

func bindBackup(b *Backup) []binding {
	return []binding{
		key("backup.every", durationValue{&b.Every, 0, 31 * 24 * time.Hour},
			"Time between two backups; 0 turns off scheduled backups and restore tests.",
			"Lower it to lose less data if the database is lost. Turn it off only if something else makes backups."),
		key("backup.dir", textValue{p: &b.Dir, text: "a directory path, or empty", ok: checkPath},
			"Directory of the backups; empty means backups in the data directory.",
			"Put it on another disk, to survive the loss of the database's."),
		key("backup.keep_daily", intValue{&b.KeepDaily, 0, 1000},
			"Days for which the last scheduled backup is kept. Only days with a backup count.",
			"Lower it to save space: each backup is as large as the database."),
		key("backup.keep_weekly", intValue{&b.KeepWeekly, 0, 1000},
			"Weeks for which the last scheduled backup is kept.",
			"Raise it when mistakes are noticed late."),
		key("backup.keep_monthly", intValue{&b.KeepMonthly, 0, 1000},
			"Months for which the last scheduled backup is kept.",
			"Lower it when deleted data must also leave the backups soon."),
		key("backup.litestream_replica", textValue{p: &b.LitestreamReplica, text: replicaRule + ", or empty", ok: optional(checkReplica)},
			"Litestream replica that signalbox backups replicate writes and signalbox recover reads; s3:// means the off-site store.",
			"Set it to lose seconds instead of a day with the machine. The replica is not encrypted."),
	}
}

const replicaRule = "a URL with a path and no password, such as s3://bucket/replica"

func checkReplica(s string) error {
	if u, err := url.Parse(s); err == nil && u.Scheme != "" && strings.Trim(u.Path, "/") != "" {
		if _, has := u.User.Password(); !has {
			return nil
		}
	}
	return errors.New("must be " + replicaRule)
}
