package policy

import (
	"testing"

	"signalbox/appliance/archive/control/backups"
	"signalbox/appliance/archive/files/folder"
)

func TestPatternsThatWereWrittenForEachFolderKeepTheirMeaning(t *testing.T) {
	for name, c := range map[string]struct {
		old  Rule
		want bool
	}{
		"only litter":       {Rule{Ignore: folder.LitterPatterns()}, true},
		"emptied":           {Rule{}, true},
		"a user's pattern":  {Rule{Ignore: append(folder.LitterPatterns(), "build/")}, false},
		"from the top, too": {Rule{Ignore: []string{"build/"}, IgnoreFromTop: true}, true},
	} {
		c.old.Backup, c.old.Refresh = &backups.Directories{}, true
		r := Rule{Refresh: true, Ignore: []string{"build/", "*.iso"}}
		if err := r.inheritBackup(&c.old); err != nil || r.IgnoreFromTop != c.want {
			t.Errorf("%s: from the top is %t, %v", name, r.IgnoreFromTop, err)
		}
	}
}
