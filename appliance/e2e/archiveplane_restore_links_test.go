package e2e

import (
	"strings"
	"syscall"
	"testing"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/transport/api/shape"
)

// withLinkedEdit has an edit of school/doc that is not backed up, and further names of that file.
func withLinkedEdit(t *testing.T, links string) folderRig {
	r := newFolderRig(t)
	r.from.shell(t, `mkdir school other; echo A > school/doc; echo A2 > school/twin; echo o > other/o`)
	r.keeps(withoutLimit)
	r.plans("other met", "school met")
	r.rest()
	r.Do("POST", keepPolicy+"/disable", fields{}, 200, nil)
	r.whileStopped(func() {
		r.from.shell(t, `echo edited > school/doc; chmod 640 school/doc; touch -d 2020-02-02 school/doc; `+links)
	})
	return r
}

func TestAnOldVersionSharesNoBytesWithALiveFile(t *testing.T) {
	for _, live := range []string{"school/live", "other/live", "../live"} {
		t.Run(live, func(t *testing.T) {
			r := withLinkedEdit(t, `ln -f school/doc school/twin; ln school/doc `+live)
			r.restore(shape.NewRestore{Path: r.from.at("school")})
			r.rest()
			r.from.shell(t, `old=$(echo .archive-control/trash/*/school)
				test "$(stat -c '%a %u %y' $old/doc)" = "$(stat -c '%a %u %y' `+live+`)"
				echo later >> `+live+`
				test "$(cat $old/doc)" = edited
				test $old/doc -ef $old/twin
				test "$(ls -A $old | wc -l)" = 2
				test "$(cat school/doc)" = A`)
		})
	}
}

func TestAnOldVersionThatStaysLinkedIsNoFaultOfTheDisk(t *testing.T) {
	r := withLinkedEdit(t, `echo edited too > school/twin; ln school/doc ../live`)
	r.from.beforeFiles(func(_ string, op beneath.Op, name string) error {
		if op == beneath.OpCreate && strings.Contains(name, "/trash/") {
			return syscall.ENOSPC
		}
		return nil
	})
	r.restore(shape.NewRestore{Path: r.from.at("school")})
	r.rest()
	r.from.shell(t, `old=$(echo .archive-control/trash/*/school); test $old/doc -ef ../live
		echo tagged > ../live; touch -d 2020-02-02 ../live; rm ../live
		echo corrupt > $old/twin`)
	alerts := r.catchAll()
	r.Do("POST", "/copies/scrub", fields{"daemon": r.from.ID}, 202, nil)
	if m := r.tells(alerts, "corrupt old version"); !strings.Contains(m.subject, "has 1 corrupt") || !strings.Contains(m.text, "school/twin") {
		t.Errorf("%s: %s", m.subject, m.text)
	}
}
