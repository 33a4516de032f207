package e2e

import (
	"fmt"
	"os"
	"testing"

	"signalbox/transport/api/shape"
)

// repository has six working files, and many more in .git.
func (r folderRig) repository(dir string) (working, internal []string) {
	for i := range 6 {
		working = append(working, fmt.Sprintf("%s/%d.c", dir, i))
	}
	for i := range 20 {
		internal = append(internal, fmt.Sprintf("%s/.git/objects/5a/%038d", dir, i))
	}
	for _, name := range append(working, internal...) {
		r.from.put(name, "the bytes of "+name)
	}
	r.from.put(dir+"/.git/HEAD", "ref: refs/heads/main\n")
	return working, internal
}

func TestARefreshThatRuinsARepositoryIsHeld(t *testing.T) {
	r := newSharedFolderRig(t)
	r.repository("removed")
	r.repository("moved/old")
	working, _ := r.repository("locked")
	_, objects := r.repository("packed")
	r.keeps(refreshing)
	r.plans("locked met", "moved met", "packed met", "removed met")
	r.whileStopped(func() {
		must(t, os.RemoveAll(r.from.at("removed/.git"))) // the others have a HEAD with the same bytes
		for _, name := range working {
			must(t, os.Remove(r.from.at(name)))
			r.from.put(name+".locked", "encrypted "+name)
		}
		r.rename(r.from, "moved/old", "moved/new")
		r.from.put("moved/new/.git/HEAD", "ref: refs/heads/other\n")
		for _, name := range objects {
			must(t, os.Remove(r.from.at(name)))
		}
		r.from.put("packed/.git/objects/pack/all.pack", "all objects")
	})
	r.plans("it would remove or replace 6 of 6 files", `it would remove the git repository "removed/.git"`, "moved met", "packed met")
	r.has(r.to, "removed/.git/HEAD", "ref: refs/heads/main\n")
	r.approveAll()
	r.plans("locked met", "moved met", "packed met", "removed met")
}

func (r folderRig) approveAll() {
	var plan shape.PolicyPlan
	var previews []string
	r.Eventually("the holds to have current previews", func() bool {
		plan, previews = shape.PolicyPlan{}, nil
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, &plan)
		for _, d := range plan.Items {
			if d.Step != nil {
				return false
			}
			for _, h := range d.Held {
				previews = append(previews, h.PreviewID)
			}
		}
		return true
	})
	r.Do("POST", keepPolicy+"/approve", fields{"previews": previews}, 200, nil)
}
