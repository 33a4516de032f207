package e2e

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/condition"
	"signalbox/appliance/config"
	"signalbox/appliance/notify"
	"signalbox/appliance/ops/datadir"
	"signalbox/appliance/ops/doctor"
	"signalbox/appliance/ops/recovery/litestream"
	"signalbox/transport/agentwire"
	"signalbox/transport/api/shape"
	"signalbox/transport/archiveclient"
	"signalbox/transport/s3/s3test"
	"signalbox/transport/sim/agentclient"
	"signalbox/transport/sim/archivesim"
)

var serverCases = map[*condition.Condition]conditionCase{
	condition.Disk: func(r *conditionRig) func() {
		r.start(func(c *config.Config) { c.Agent.DiskFreeWarning = 1 << 50 })
		return r.curedWhileDown(func() { r.Config.Agent.DiskFreeWarning = 1 })
	},
	condition.Database: func(r *conditionRig) func() {
		r.start()
		r.restart = func() {} // no server starts while its writes fail
		r.Faults.FailCommits(appliancetest.ErrDatabase)
		r.Admin("POST", "/projects", `{"slug":"other","name":"Other"}`)
		return func() {
			r.Faults.FailCommits(nil)
			r.NewProject("other")
		}
	},
	condition.Ingest: func(r *conditionRig) func() {
		dir := appliancetest.ShortDir(r.t)
		beneathtest.MountTmpfs(r.t, dir, "size=64m,mode=0700")
		r.start(func(c *config.Config) { c.DataDir = dir })
		return fill(r.t, dir, 4<<20)
	},
	condition.Damage: func(r *conditionRig) func() {
		r.start()
		return r.foundBy("/db/check", `INSERT INTO event_blocks VALUES (1, 1, 1, 1, 1, 1, x'00', x'00')`, `DELETE FROM event_blocks`)
	},
	condition.AuditChain: func(r *conditionRig) func() {
		r.start()
		return r.foundBy("/audit/verify", `UPDATE audit_log SET action = action || '!' WHERE audit_no = 1`, `UPDATE audit_log SET action = rtrim(action, '!')`)
	},
	condition.Pruning: func(r *conditionRig) func() {
		r.start()
		r.whileDown(func() { r.Clock.Step(365 * 24 * time.Hour) })
		return r.calling("POST", "/pruning/resume", nil)
	},
	condition.ClockBehind: func(r *conditionRig) func() {
		r.start()
		r.whileDown(func() { r.Clock.Step(-200 * oneDay) })
		return func() { r.Clock.Step(200 * oneDay) }
	},
	condition.LimitUnset: func(r *conditionRig) func() {
		r.start()
		r.editDatabase(`DELETE FROM meta WHERE key = 'history_limit'`) // as before the limit existed
		r.ends = notify.Removed
		return r.calling("PUT", "/disk/limit", map[string]any{"limit": "off"})
	},
	condition.CheckFailed: func(r *conditionRig) func() {
		r.start()
		cure := r.breakUserCheck()
		r.restart = func() { // a start refuses the changed schema
			r.whileDown(cure)
			r.breakUserCheck()
		}
		return cure
	},
	condition.Backup: func(r *conditionRig) func() {
		r.start(backedUpDaily)
		r.step = time.Minute
		must(r.t, os.WriteFile(r.Config.BackupDir(), nil, 0o600))
		return func() { must(r.t, os.Remove(r.Config.BackupDir())) }
	},
	condition.BackupsGone: func(r *conditionRig) func() {
		r.start(backedUpDaily)
		r.step = time.Minute
		r.until("the first restore test", func() bool { return statusOf(r.Server).Backup.DrilledAt != nil })
		must(r.t, os.RemoveAll(r.Config.BackupDir()))
		return r.calling("POST", "/backups", nil)
	},
	condition.AttachmentDamaged: func(r *conditionRig) func() {
		r.start()
		name, download := withDownload(r.t, r.Server)
		path := filepath.Join(r.Config.DataDir, "media", name)
		must(r.t, os.WriteFile(path, []byte("hell0!"), 0o600))
		must(r.t, testkit.Must(r.Client().Do(download)).Body.Close())

		return func() { must(r.t, os.WriteFile(path, []byte("hello"), 0o600)) }
	},
	condition.Drill: func(r *conditionRig) func() {
		r.start(backedUpDaily)
		name := withAttachment(r.t, r.Server)
		r.pass(9 * time.Minute)
		r.until("the first restore test", func() bool { return statusOf(r.Server).Backup.DrilledAt != nil })
		files := testkit.Must(filepath.Glob(filepath.Join(r.Config.BackupDir(), "*.media", name)))
		verifyWith := func(content string) {
			must(r.t, os.WriteFile(files[0], []byte(content), 0o600))
			r.Do("POST", "/backups/verify", nil, http.StatusOK, nil)
		}
		verifyWith("hell0")
		return func() { verifyWith("hello") }
	},
	condition.Offsite: func(r *conditionRig) func() {
		bucket := s3test.Mock(r.t)
		bucket.Intercept(refuseS3)
		r.start(func(c *config.Config) { c.Offsite = bucket.Config() })
		r.step = 30 * time.Second
		return func() { bucket.Intercept(nil) }
	},
	condition.Replica: func(r *conditionRig) func() {
		r.start(func(c *config.Config) { c.Backup.LitestreamReplica = "file:///replica" })
		r.step = 30 * time.Second
		return func() {
			report := litestream.Report{At: r.Now(), Epoch: statusOf(r.Server).Epoch, Replica: r.Config.Backup.LitestreamReplica}
			must(r.t, report.Write(r.Config.DataDir, nil))
		}
	},
	condition.Replaced: func(r *conditionRig) func() {
		bucket := s3test.Mock(r.t)
		r.start(func(c *config.Config) { c.Offsite = bucket.Config() })
		r.whileDown(func() { claimElsewhere(r.t, r.Server) })
		return func() {
			r.Do("POST", takeOverPath, nil, 200, nil)
			r.Do("POST", reviewPath, nil, 204, nil)
		}
	},
	condition.LostChanges: func(r *conditionRig) func() {
		r.start()
		r.whileDown(func() { must(r.t, os.Remove(filepath.Join(r.Config.DataDir, datadir.StampFile))) })
		r.ends = notify.Removed
		return r.calling("POST", reviewPath, nil)
	},
	condition.WorkHeld: func(r *conditionRig) func() {
		r.start()
		r.Issue(r.Mint("web"), "cancel-task", cancelFields("t"))
		restoreServer(r.t, r.Server, backUpServer(r.t, r.Server))
		r.ends = notify.Removed
		return func() { decideHeld(r.t, r.Server, heldPath+"skip", 1) }
	},
	condition.RecoveryKit: func(r *conditionRig) func() {
		r.start()
		r.step, r.ends = 30*time.Minute, notify.Expired
		return r.saveKit
	},
	condition.RecoveryKitUnfit: func(r *conditionRig) func() {
		bucket := s3test.Mock(r.t)
		r.start()
		r.saveKit()
		r.Config.Offsite = bucket.Config()
		r.restart()
		r.step = 30 * time.Minute
		return r.saveKit
	},
	condition.BackupsLocal: func(r *conditionRig) func() {
		bucket := s3test.Mock(r.t)
		r.start(backedUpDaily)
		r.step, r.ends = 30*time.Minute, notify.Expired
		return r.curedWhileDown(func() { r.Config.Offsite = bucket.Config() })
	},
	condition.MasterSecret: func(r *conditionRig) func() {
		// Channels from before the change cannot be decrypted, so these are made after it.
		r.Server = appliancetest.Start(r.t, frozen())
		r.whileDown(func() { r.Config.Secret.Secret = config.NewSecret(strings.Repeat("another ", 5)) })
		r.attach(r.Server)
		r.ends = notify.Removed
		return r.calling("POST", "/secret/accept-loss", nil)
	},
	condition.TLS: func(r *conditionRig) func() {
		const nearTheEndOfTheCA = (20*365 - 50) * 24 * time.Hour
		r.allFails = false // its messages would expire during the jump
		r.start(func(c *config.Config) { c.Server.TLSMode = config.TLSInternal })
		r.whileDown(func() { r.Clock.Step(nearTheEndOfTheCA) })
		return func() { r.Clock.Step(-nearTheEndOfTheCA) }
	},
	condition.HeartbeatFailing: func(r *conditionRig) func() {
		monitor := newHook(r.t)
		monitor.become(http.StatusNotFound, nil)
		r.start(func(c *config.Config) { c.Server.HeartbeatURL = config.NewSecret(monitor.URL) })
		r.step = time.Minute
		return func() { monitor.become(http.StatusOK, nil) }
	},
	condition.UserSuspended: suspendedUser,
	condition.OtherWriter: func(r *conditionRig) func() {
		r.start()
		return r.repeating(func() { r.writeBeside(`REPLACE INTO meta VALUES ('theirs', randomblob(8))`) })
	},
	condition.FileSystem: func(r *conditionRig) func() {
		r.start()
		r.repeat = func() { r.Appliance().NoticeStorage(doctor.Storage{Type: "nfs"}) } // a test cannot mount one
		return r.curedWhileDown(func() { r.repeat = nil })
	},
	condition.SyncedFolder: func(r *conditionRig) func() {
		r.start()
		mark := filepath.Join(r.Config.DataDir, ".stfolder")
		r.whileDown(func() { must(r.t, os.Mkdir(mark, 0o700)) })
		return r.curedWhileDown(func() { must(r.t, os.Remove(mark)) })
	},
	condition.Upgrade:       behindProxy("/ws/agent", "Sec-WebSocket-Key"),
	condition.ClientAddress: behindProxy("/api/v1/health", "X-Forwarded-For"),
	condition.Idle: func(r *conditionRig) func() {
		r.start()
		m := r.Mint("web")
		return r.repeating(func() {
			ws := dial(r.t, r.With(m, nil))
			r.advance(12 * time.Second)
			_ = ws.Abort()
			r.Eventually("the session's end", func() bool { return statusOf(r.Server).Sessions.WS == 0 })
		})
	},
	condition.DaemonRefused: func(r *conditionRig) func() {
		r.start()
		m := r.NewMachine("stranger")
		token := filepath.Join(m.Dir, "other.token")
		must(r.t, os.WriteFile(token, []byte(strings.Repeat("t", 40)), 0o600))
		return r.repeating(func() {
			dialer := testkit.Must(archiveclient.New(archiveclient.Options{URL: "ws" + strings.TrimPrefix(r.URL(), "http") + "/daemon/v2", TokenFile: token}))
			if _, err := archivesim.Connect(r.t.Context(), archivesim.Options{ID: m.ID, Name: m.Name, Dialer: dialer}); err == nil {
				r.t.Fatal("the daemon was accepted")
			}
		})
	},
	condition.Clock: func(r *conditionRig) func() {
		r.start()
		m := r.Mint("web")
		return r.repeating(func() {
			ws := dial(r.t, r.With(m, func(c *agentclient.Config) { c.Now = func() time.Time { return r.Now().Add(-time.Hour) } }))
			must(r.t, ws.SendJSON(agentwire.TypeHeartbeat, "hb_1", agentclient.Heartbeat))
			_, _ = ws.Receive() // the refusal
			_ = ws.Abort()
		})
	},
}

func suspendedUser(r *conditionRig) func() {
	r.start()
	suspend := func(name string) func() {
		var user struct{ ID string }
		r.Do("POST", "/people", map[string]any{"name": name, "email": name + "@example.org"}, http.StatusCreated, &user)
		r.editDatabase(`UPDATE people SET suspension = 'not_allowed', disabled_at = created_at, agents_suspended = 1 WHERE name = '` + name + `'`)
		return r.calling("POST", "/people/"+user.ID+"/disable", nil)
	}
	r.ends, r.second = notify.Removed, func() func() { return suspend("fay") }
	return suspend("eve")
}

func behindProxy(path, header string) conditionCase {
	return func(r *conditionRig) func() {
		r.start()
		token := r.Mint("web").Token.Reveal()
		return r.repeating(func() { request(r.t, r.Server, "GET", path, "", "Authorization", "Bearer "+token, header, "x") })
	}
}

// repeating is for a fault that ends when it has not been seen for a while.
func (r *conditionRig) repeating(fault func()) (cure func()) {
	r.repeat, r.ends = fault, notify.Removed
	return func() { r.repeat, r.step = nil, 5*time.Minute }
}

func (r *conditionRig) curedWhileDown(change func()) (cure func()) {
	return func() {
		r.whileDown(change)
		r.step = 5 * time.Minute
	}
}

// foundBy has a check find damage. The damage is undone at once, since the finding stays until the check passes.
func (r *conditionRig) foundBy(check, damage, undo string) (cure func()) {
	r.editDatabase(damage)
	r.Do("POST", check, nil, http.StatusOK, nil)
	r.editDatabase(undo)
	return r.calling("POST", check, nil)
}

// writeBeside is another program that writes while the server runs.
func (r *conditionRig) writeBeside(statement string) {
	onDatabase(r.t, r.DatabasePath()+"?_pragma=busy_timeout(120000)", statement)
}

func (r *conditionRig) breakUserCheck() (repair func()) {
	r.writeBeside(`ALTER TABLE people RENAME COLUMN suspension TO gone`)
	return func() { r.writeBeside(`ALTER TABLE people RENAME COLUMN gone TO suspension`) }
}

func (r *conditionRig) saveKit() {
	var kit shape.RecoveryKit
	r.Do("POST", "/recovery-kit", shape.ExportRecoveryKit{Passphrase: "a long passphrase"}, http.StatusOK, &kit)
	r.Do("POST", "/recovery-kit/saved", shape.SavedRecoveryKit{Digest: kit.Digest}, http.StatusOK, nil)
}
