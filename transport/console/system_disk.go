package console

import (
	"cmp"
	"net/http"

	"signalbox/transport/api/shape"
)

func historyLimitForm(v *visit) (*form, error) {
	const path = "/disk/limit"
	if err := v.need(http.MethodPut, path); err != nil {
		return nil, err
	}
	var s shape.Status
	if err := v.get("/status", &s); err != nil {
		return nil, err
	}
	h := s.Disk.History
	f := &form{Title: "Limit the size of history", Verb: "Set limit", Cancel: v.url("system"), CLI: cli("disk", "limit", "auto"),
		Text: []string{"The database has " + size(h.UsedBytes) + ". At the limit the oldest successful tasks are deleted first, then other " +
			"events and failed tasks. Open work, the audit log, messages and archive state always stay."},
		Fields: []field{{Name: "limit", Label: "Size limit", Value: cmp.Or(plain(h.Limit), "auto"), Options: options("auto", "off"), Required: true,
			Help: "“auto” is now " + size(h.AutoBytes) + " and leaves room for backups and upgrades. Or enter a size, such as 20GiB, or “off”."}},
		Do: func() (*page, error) {
			return done(v.url("system"), "Saved the size limit."), v.call(http.MethodPut, path, shape.SetHistoryLimit{Limit: v.value("limit")}, nil)
		},
	}
	f.SavesUnedited = plain(h.Limit) == "" // "auto" is then only a proposal
	f.trackEdits(v)
	// The form comes back with this question when it is sent with less than the database has.
	if v.PostForm.Has("limit") {
		var effect shape.HistoryLimitEffect
		if err := v.call(http.MethodPut, path, shape.SetHistoryLimit{Limit: v.value("limit"), DryRun: true}, &effect); err != nil {
			f.Do = func() (*page, error) { return nil, err }
		} else if effect.ExcessBytes > 0 {
			f.Confirm, f.Danger = "delete", true
			f.Text = append(f.Text, "Up to "+size(effect.ExcessBytes)+" of the oldest history will be permanently deleted now.")
		}
	}
	return f, nil
}
