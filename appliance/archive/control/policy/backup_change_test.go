package policy

import (
	"strings"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/archive/control/backups"
)

func TestAnUpdateCannotTurnABackupOfDirectoriesIntoSomethingElse(t *testing.T) {
	old := Rule{Source: uuid.New(), On: []Place{{Daemon: uuid.New()}}, Copies: 1, Refresh: true, Backup: &backups.Directories{}}
	for name, change := range map[string]func(*Rule){
		"source":  func(r *Rule) { r.Source = uuid.New() },
		"on":      func(r *Rule) { r.On = []Place{{Daemon: uuid.New()}} },
		"to":      func(r *Rule) { r.To = []Place{{Daemon: uuid.New()}} },
		"copies":  func(r *Rule) { r.Copies = 2 },
		"give_up": func(r *Rule) { r.GiveUp = &GiveUp{} },
		"refresh": func(r *Rule) { r.Refresh = false },
	} {
		r := old
		r.Backup = nil // as in the API
		change(&r)
		if err := r.inheritBackup(&old); err == nil || !strings.Contains(err.Error(), name+": cannot be changed") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
