package e2e

import (
	"testing"

	"signalbox/transport/api/shape"
)

// keeperOfCamera has cam copied to the NAS and on to a USB disk, whose policy is then disabled. It returns the daemon on whose copy
// the eviction by another policy rests.
func (r folderRig) keeperOfCamera(usbMaxAway int64, on []shape.PolicyPlace) string {
	const cameraPolicy = "/archive/policies/camera"
	usb := r.chainTo(addingOnly)
	r.between(r.from, usb)
	r.from.fill("cam", 3)
	r.awaitMet(keepPolicy, 1)
	r.awaitMet(drawerPolicy, 1)
	drawer := shape.PolicyRule{Source: shape.UUID(r.to.ID.String()), Copies: 2, MaxAwaySeconds: usbMaxAway,
		On: []shape.PolicyPlace{{Daemon: shape.UUID(usb.ID.String())}}}
	drawer.Select.All = true
	r.Do("POST", drawerPolicy+"/disable", "{}", 200, nil)
	r.Do("PUT", drawerPolicy, shape.ArchivePolicyChange{Rule: drawer}, 200, nil)

	camera := shape.PolicyRule{Source: shape.UUID(r.from.ID.String()), Copies: 1, On: on, GiveUp: &shape.PolicyGiveUp{}}
	camera.Select.Paths = []string{"from-content/cam"}
	r.Do("POST", "/archive/policies", shape.NewArchivePolicy{Name: "camera", Rule: camera}, 201, nil)
	r.Do("POST", cameraPolicy+"/enable", `{"revision":1}`, 200, nil)
	var jobs shape.Page[shape.Job]
	r.Eventually("the eviction", func() bool {
		r.Do("POST", cameraPolicy+"/dry-run", nil, 200, nil)
		r.Do("GET", "/jobs?operation=evict", nil, 200, &jobs)
		return len(jobs.Items) > 0
	})
	return jobs.Items[0].Target.Name
}

func TestAnEvictionRestsOnTheCopyThatItsPolicyNames(t *testing.T) {
	r := newSharedFolderRig(t)
	if keeper := r.keeperOfCamera(0, []shape.PolicyPlace{{Daemon: shape.UUID(r.to.ID.String())}}); keeper != r.to.Name {
		t.Errorf("it is kept by %s", keeper)
	}
}

func TestAnEvictionAvoidsTheRemovableDiskOfADisabledPolicy(t *testing.T) {
	r := newSharedFolderRig(t)
	if keeper := r.keeperOfCamera(30*24*3600, nil); keeper != r.to.Name {
		t.Errorf("it is kept by %s", keeper)
	}
}
