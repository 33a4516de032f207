package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"signalbox/transport/api/shape"
)

func TestARenamedFolderIsFoundByItsOldName(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("holiday", 5)
	r.keeps(refreshing)
	r.plans("holiday met")
	r.atOnce(func() { r.rename(r.from, "holiday", "summer") })
	r.plans("summer met")
	r.Do("POST", keepPolicy+"/disable", fields{}, 200, nil)
	must(t, os.Remove(r.from.at("summer/01.jpg")))
	r.restore(shape.RestoreRequest{Path: r.from.at("holiday/01.jpg")})
	r.has(r.from, "summer/01.jpg", "the picture holiday1")
}

func TestARestoreWarnsOfAShortCopyOfADeletedFolder(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("photos", 5)
	r.from.fill("papers", 2)
	r.keeps(refreshing)
	r.plans("papers met", "photos met")
	r.Do("POST", keepPolicy+"/disable", fields{}, 200, nil)
	r.from.put("photos/new.jpg", "never copied")
	r.plans("photos due", "papers met")
	must(t, os.RemoveAll(r.from.at("photos")))
	r.Eventually("the folder to leave the list", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		return r.Count(`SELECT count(*) FROM daemon_resources WHERE name = 'photos' AND NOT absent`) == 1
	})
	var made shape.Restore
	var p shape.Preview
	r.Do("POST", "/archive/restores", shape.NewRestore{Path: "photos"}, 202, &made)
	r.Do("GET", "/job-previews/"+made.Preview.ID+"?wait=60", nil, 200, &p)
	if got := fmt.Sprint(p.Warnings); !strings.Contains(got, "the copy of photos at to lacks 1 file (photos/new.jpg)") {
		t.Errorf("the warnings are %s", got)
	}
}
