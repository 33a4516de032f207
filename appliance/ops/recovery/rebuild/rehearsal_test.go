package rebuild

import (
	"os"
	"path/filepath"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
)

func TestARehearsalSharesNoFileAndCanBeRecoveredOver(t *testing.T) {
	l := newLost(t, func(*config.Config) {})
	backUp(l.Server)
	o := l.into(appliancetest.ShortDir(t))
	o.Rehearse = true
	testkit.Must(Run(t.Context(), o))
	original := testkit.Must(os.Stat(filepath.Join(l.Config.DataDir, attachment)))
	if os.SameFile(original, testkit.Must(os.Stat(o.inData(attachment)))) {
		t.Error("the attachment is production's own file")
	}
	l.start(o).Stop()

	o.Rehearse, o.Replace = false, true
	testkit.Must(Run(t.Context(), o))
	backUp(l.start(o))
}

func TestScratchLeavesOthersAlone(t *testing.T) {
	parent := t.TempDir()
	namesake := filepath.Join(parent, "signalbox-scratch-mine")
	testkit.NoError(t, os.Mkdir(namesake, 0o700))
	inUse, removeFirst, err := Scratch(parent)
	testkit.NoError(t, err)
	_, removeSecond, err := Scratch(parent)
	testkit.NoError(t, err)
	if !exists(inUse) || !exists(namesake) {
		t.Error("a directory was taken for a leftover")
	}
	testkit.NoError(t, removeFirst(), removeSecond(), os.Remove(namesake), os.Remove(parent))
}
