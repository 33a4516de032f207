package e2e

import (
	"os"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/transport/api/shape"
)

func TestRestoreFromExFATKeepsModesAndLinks(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newDrawerRig(t, beneathtest.ExFAT)
	modes := map[string]os.FileMode{"photos/2024": 0o750, "photos/2024/a.jpg": 0o640, "photos/edited": 0o600, "photos/lost": 0o644}
	for _, name := range []string{"edited", "lost", "what?", "README", "readme"} {
		r.from.put("photos/"+name, name)
	}
	for name, mode := range modes {
		r.must(os.Chmod(r.from.at(name), mode))
	}
	r.must(os.Symlink("b.jpg", r.from.at("photos/link")))
	r.must(os.Link(r.from.at("photos/b.jpg"), r.from.at("photos/twin")))
	f := r.keptOnUSB()
	r.Do("PATCH", "/archive/queue", map[string]any{"paused": true}, 200, nil)
	r.must(os.WriteFile(r.from.at("photos/edited"), []byte("a mistake"), 0o600))
	r.must(os.Remove(r.from.at("photos/lost")))
	r.from.put("photos/extra", "extra")

	var made shape.RestorePreview
	r.Do("POST", "/archive/versions/restore", shape.RestoreRequest{Path: "photos", Delete: true}, 202, &made)
	var p archivePreview
	r.Do("GET", "/job-previews/"+made.ID+"?wait=60", nil, 200, &p)
	for _, want := range []string{"keeps neither modes nor owners", "cannot store is not deleted (3 "} {
		if !strings.Contains(strings.Join(p.Warnings, "\n"), want) {
			t.Errorf("no %q in %q", want, p.Warnings)
		}
	}
	r.await(r.startJob(p).ID, "completed")
	for _, name := range []string{"edited", "lost", "what?", "README", "readme"} {
		f.has(r.from, "photos/"+name, name)
	}
	f.has(r.from, "photos/extra", "")
	stat := func(name string) os.FileInfo {
		info, err := os.Stat(r.from.at(name))
		r.must(err)
		return info
	}
	for name, want := range modes {
		if got := stat(name).Mode().Perm(); got != want {
			t.Errorf("%s has mode %o, want %o", name, got, want)
		}
	}
	if !os.SameFile(stat("photos/link"), stat("photos/twin")) {
		t.Error("the hard link is broken")
	}
}

func TestRestorePrefersACurrentCopyWithModes(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newDrawerRig(t, beneathtest.ExFAT)
	r.from.Stop()
	r.usb.Stop()
	r.holders = nil               // over a shared directory, its copy would be hard links
	ext4 := r.holder("zeta", nil) // sorts after usb
	r.holders = append(r.holders, r.from, r.usb)
	ext4.Options.Dialer = mounting{ext4.Options.Dialer}
	r.usb.Options.Dialer = mounting{mounting{r.usb.Options.Dialer}}
	for _, h := range r.holders {
		h.Config.Roots[0].Disk = h.Name
	}
	r.startAll()
	for _, h := range r.holders {
		r.online(h.machine)
	}
	r.must(os.Symlink("b.jpg", r.from.at("photos/link")))
	f := folderRig{&safeRig{clientRig: r.clientRig, from: r.from, to: ext4}}
	f.keeps(refreshing)
	f.plans("photos met")
	// This makes usb the copy that was updated last.
	f.keeps(func(rule *shape.PolicyRule) {
		rule.Refresh, rule.Copies = true, 3
		rule.To = append(rule.To, shape.PolicyPlace{Daemon: shape.UUID(r.usb.ID.String())})
	})
	f.plans("photos met: 3 copies")
	r.Do("PATCH", "/archive/queue", map[string]any{"paused": true}, 200, nil)
	comesFrom := func(path, want string) {
		t.Helper()
		var made shape.RestorePreview
		r.Do("POST", "/archive/versions/restore", shape.RestoreRequest{Path: path}, 202, &made)
		r.Do("GET", "/job-previews/"+made.ID+"?wait=60", nil, 200, nil)
		if made.From.Name != want {
			t.Errorf("%s comes from %s, want %s", path, made.From.Name, want)
		}
	}
	comesFrom("photos", "zeta")
	comesFrom("photos/b.jpg", "zeta")

	r.must(os.RemoveAll(r.from.at("photos")))
	var plan shape.SourceRestore
	r.Do("POST", keepPolicy+"/restore", map[string]any{}, 200, &plan)
	if len(plan.Batches) != 1 || plan.Batches[0].From.Name != "zeta" {
		t.Errorf("the policy restores %+v", plan)
	}
	ext4.put("photos/b.jpg", "another version")
	comesFrom("photos", "usb")
}

func TestRestoreFromExFATNamesAnOpenDatabase(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newDrawerRig(t, beneathtest.ExFAT)
	f := folderRig{&safeRig{clientRig: r.clientRig, from: r.from, to: r.usb}}
	db := f.openLibrary(r.from.at("photos/lib.db"))
	f.keeps(refreshing)
	f.plans("in use: 1 file")
	f.addRow(db)
	var made shape.RestorePreview
	r.Do("POST", "/archive/versions/restore", shape.RestoreRequest{Path: "photos"}, 202, &made)
	var p archivePreview
	r.Do("GET", "/job-previews/"+made.ID+"?wait=60", nil, 200, &p)
	r.fails(r.await(r.startJob(p).ID, "failed"), "unsafe_state", " is in use")
}

func TestAFileIsRestoredToANearlyFullDisk(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newDrawerRig(t, beneathtest.Ext4) // smaller than the space that other jobs keep free
	f := folderRig{&safeRig{clientRig: r.clientRig, from: r.from, to: r.usb}}
	r.usb.put("docs/kept", "kept")
	r.from.put("docs/kept", "kept")
	r.from.put("docs/small", "small")
	r.copiesNow(r.from.machine, r.usb.machine)
	request := shape.RestoreRequest{Path: "docs/small", From: shape.UUID(r.from.ID.String()), To: shape.UUID(r.usb.ID.String())}
	f.restore(request)
	f.has(r.usb, "docs/small", "small")
}
