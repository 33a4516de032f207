package console

import (
	"net/http"
	"slices"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/api"
	"signalbox/transport/api/shape"
)

func systemRoutes() []route {
	return []route{
		show("/system", systemPage),
		dialog("/system/limit", historyLimitForm),
		dialog("/system/pruning", resumePruningForm),
		dialog("/system/review", reviewAccessForm),
		dialog("/system/recovery-kit", askingAgain(recoveryKitForm)),
		dialog("/system/backup", backupForm),
		dialog("/system/download", askingAgain(downloadBackupForm)),
	}
}

// shownBackups is how many of the newest the page lists.
const shownBackups = 20

type systemView struct {
	shape.Status
	Problems     []string
	Backups      *shape.Backups // nil for a visitor who may not see them
	BackupError  string
	OlderBackups int
	MayDownload  bool
	Panel        *recoveryPanel
}

func systemPage(v *visit) (*page, error) {
	data := systemView{MayDownload: api.MayDownloadBackups(v.who) == nil}
	if err := v.get("/status", &data.Status); err != nil {
		return nil, err
	}
	if err := v.getIfAllowed("/backups", &data.Backups); err != nil { // the rest matters most when the disk fails
		data.BackupError = fault.Message(err)
	}
	if b := data.Backups; b != nil && len(b.Items) > shownBackups {
		data.OlderBackups, b.Items = len(b.Items)-shownBackups, b.Items[:shownBackups]
	}
	var err error
	if data.Panel, err = v.recoveryPanel(); err != nil {
		return nil, err
	}
	data.Problems = slices.Clone(data.Degraded)
	for _, c := range data.Attention {
		if strings.HasPrefix(c.Key, "trouble-") {
			data.Problems = slices.DeleteFunc(data.Problems, func(reason string) bool { return reason == c.Title })
			text := plain(c.Detail)
			if !strings.HasPrefix(strings.ToLower(text), strings.ToLower(c.Title)) {
				text = sentence(c.Title) + " " + text
			}
			data.Problems = append(data.Problems, text)
		}
	}
	p := &page{View: "system", Data: data, Title: "System", State: "healthy", Lead: "Signalbox is running normally.", Live: true, CLI: cli("status")}
	if n := len(data.Problems); n > 0 {
		p.State, p.Lead = "degraded", "Signalbox itself has "+count(n, "problem")+"."
	}
	p.Actions = []action{{Label: "Sessions", URL: v.url("sessions"), Link: true}}
	paused := slices.ContainsFunc(data.Attention, func(c shape.Concern) bool { return c.Key == pruningConcern })
	if paused && v.may(http.MethodPost, resumePruningPath) {
		p.Actions = append(p.Actions, v.resumePruningAction())
	}
	if v.may(http.MethodPut, "/disk/limit") && !data.Disk.History.Configured {
		p.Actions = append(p.Actions, action{Label: "Size limit…", URL: v.url("system", "limit")})
	}
	if v.may(http.MethodPost, "/backups") {
		p.Actions = append(p.Actions, action{Label: "Back up now…", URL: v.url("system", "backup"), Icon: "database", Tone: "primary"})
	}
	return p, nil
}

func backupForm(v *visit) (*form, error) {
	var backups shape.Backups
	if err := v.get("/backups", &backups); err != nil {
		return nil, err
	}
	return &form{Title: "Back up the database", Verb: "Back up now", Cancel: v.url("system"), CLI: cli("backups", "create"),
		Text: []string{"Signalbox copies its database and attachments to " + backups.Directory + " and checks the copy, while it keeps running.",
			"A large database takes minutes. Keep this page open until it is done."},
		Do: func() (*page, error) {
			var b shape.Backup
			if err := v.call(http.MethodPost, "/backups", nil, &b); err != nil {
				return nil, err
			}
			return done(v.url("system"), "Backed up and checked "+size(b.SizeBytes)+" in "+seconds(b.Seconds)+"."), nil
		},
	}, v.need(http.MethodPost, "/backups")
}

// downloadBackupForm is linked as a page of its own: the script of a dialog would swallow the file.
func downloadBackupForm(v *visit) (*form, error) {
	if err := api.MayDownloadBackups(v.who); err != nil {
		return nil, err
	}
	name := v.value("name")
	f, err := v.c.API.OwnBackup(v.Context(), name)
	if err != nil {
		return nil, err
	}
	send := func(v *visit) error { return v.c.API.SendBackup(v.w, v.Request, v.prove, name) }
	return &form{Title: "Download a backup", Verb: "Download", Cancel: v.url("system"),
		Text: []string{f.TarName() + " holds the database (" + size(f.Size) + ") and its attachments, with all projects and private rooms. " +
			"It is not encrypted. The download is recorded in the audit log.",
			"To restore it you also need the master secret, which is not in it."},
		Do: func() (*page, error) { return &page{download: send}, v.confirmed(func() error { return nil }) },
	}, nil
}
