package e2e

import (
	"os"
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
	r.restore(shape.NewRestore{Path: r.from.at("holiday/01.jpg")})
	r.has(r.from, "summer/01.jpg", "the picture holiday1")
}
