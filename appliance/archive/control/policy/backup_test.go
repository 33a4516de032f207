package policy

import (
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/archive/control/backups"
	"signalbox/appliance/archive/control/batch"
)

func TestNoPolicyPicksTheDaemonsOfABackup(t *testing.T) {
	w := &world{machines: map[int64]*batch.Machine{}}
	for no := int64(1); no <= 4; no++ {
		w.machines[no] = &batch.Machine{No: no, ID: uuid.New()}
	}
	w.policies = []*Policy{{Rule: Rule{Source: w.machines[1].ID, On: []Place{{Daemon: w.machines[2].ID}}, Backup: &backups.Directories{}}}}
	if got := w.others(&Rule{Source: w.machines[3].ID}); len(got) != 1 || got[0].Daemon != w.machines[4].ID {
		t.Errorf("it may copy to %v", got)
	}
}
