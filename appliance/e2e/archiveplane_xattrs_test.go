package e2e

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/files/beneath"
)

// xattrRig has a folder at nas with ACLs and extended attributes, which the tools of Debian's acl and attr set and judge.
type xattrRig struct {
	*stopRig
	was string // what they say of it
}

func newXattrRig(t *testing.T, prepare func(*xattrRig)) *xattrRig {
	needs.Linux(t)
	t.Parallel()
	for _, tool := range []string{"getfacl", "getfattr"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip(err)
		}
	}
	r := &xattrRig{stopRig: &stopRig{archiveRig: newArchiveRig(t)}}
	for i, name := range []string{"private", "denied", "plain", "sub/read-only"} {
		r.nas.Put("content", "docs/"+name, noise(uint64(i), 100))
	}
	if err := exec.Command("setfattr", "-n", "user.tag", "-v", "red", r.nas.Path("content", "docs/private")).Run(); err != nil {
		t.Skip("the temporary directory stores no extended attributes: ", err)
	}
	r.sh(r.nas, `chmod 600 docs/private && setfacl -m u:4242:rw docs/private && ln docs/private docs/twin
		chmod 644 docs/denied && setfacl -m u:4242:- docs/denied && chmod 640 docs/plain
		setfattr -n user.raw -v 0x00ff0a docs/sub/read-only && setfattr -n user.empty docs/sub/read-only && chmod 444 docs/sub/read-only
		chmod 700 docs/sub && setfacl -m u:4242:rx,d:u:4242:r docs/sub && setfattr -n user.note -v taxes docs/sub`)
	r.was, r.had = r.attributes(r.nas), listing(t, r.nas.Path("content", ""))
	prepare(r)
	r.start()
	return r
}

func (r *xattrRig) sh(m *machine, script string) string {
	r.t.Helper()
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir = m.Path("content", "")
	out, err := cmd.CombinedOutput()
	if err != nil {
		r.t.Fatalf("%s: %v: %s", script, err, out)
	}
	return string(out)
}

func (r *xattrRig) attributes(m *machine) string {
	r.t.Helper()
	return r.sh(m, `names=$(find docs | sort); getfacl -n $names; getfattr -d -e hex $names`)
}

func (r *xattrRig) has(m *machine, want string) {
	r.t.Helper()
	if got := r.attributes(m); got != want {
		r.t.Fatalf("daemon %s has\n%s\nwant\n%s", m.Name, got, want)
	}
}

func TestAMoveAndItsUndoKeepACLsAndExtendedAttributes(t *testing.T) {
	r := newXattrRig(t, func(r *xattrRig) { r.sh(r.vault, "setfacl -m d:u:4343:rwx .") }) // which no copy may inherit
	r.await(r.run("docs", fields{"evict_after": true, "policies": retainedFor(3600)}).ID, "completed")
	evict := r.awaitWait(r.newest("evict"), "retention").ID
	r.has(r.vault, r.was)
	r.restores(evict, r.had)
	r.has(r.nas, r.was)
}

func TestACopyWithoutACLsIsNoMoreOpenAndItsSourceStays(t *testing.T) {
	r := newXattrRig(t, func(r *xattrRig) {
		r.vault.beforeFiles(func(_ string, op beneath.Op, _ string) error {
			if op == beneath.OpSetXattr {
				return syscall.EOPNOTSUPP
			}
			return nil
		})
	})
	copies := fields{"policies": fields{"keep_free_bytes": 1, "stage_methods": []string{"copy"}}}
	r.refused(r.preview(r.transfer("docs", fields{"evict_after": true})), "unsafe_state", "ACLs or extended attributes of 5 entries", "--allow-attribute-loss")
	copied := r.await(r.run("docs", copies).ID, "completed")
	const want = "600 docs/private\n600 docs/denied\n640 docs/plain\n700 docs/sub\n444 docs/sub/read-only\n"
	if got := r.sh(r.vault, "stat -c '%a %n' docs/private docs/denied docs/plain docs/sub docs/sub/read-only"); got != want {
		t.Errorf("the copy has the modes\n%s", got)
	}
	r.clean()
	r.refused(r.preview(r.evict(copied.ID, "docs", nil)), "unsafe_state", "docs/denied", "--allow-attribute-loss")
	r.awaitWait(r.startJob(r.preview(r.evict(copied.ID, "docs", fields{"allow_attribute_loss": true}))).ID, "retention")
}

func TestAttributesThatChangeAfterTheCopyAreNotEvicted(t *testing.T) {
	needs.WholeSuite(t)
	r := newXattrRig(t, func(*xattrRig) {})
	copies := fields{"keep_free_bytes": 1, "stage_methods": []string{"copy"}}
	copied := r.await(r.run("docs", fields{"policies": copies}).ID, "completed")
	r.clean()
	r.sh(r.nas, "setfattr -n user.tag -v blue docs/private && setfacl -b docs/denied && setfacl -m u:4244:r docs/plain")
	r.refused(r.preview(r.evict(copied.ID, "docs", nil)), "unsafe_state", "of 3 entries", "refresh the copy")

	refreshed := r.await(r.run("docs", fields{"refresh": true, "policies": copies}).ID, "completed")
	r.has(r.vault, r.attributes(r.nas))
	r.clean()

	g := r.vault.hold("verify: read")
	evict := r.startJob(r.preview(r.evict(refreshed.ID, "docs", nil)))
	g.await()
	r.sh(r.nas, "setfattr -n user.late -v 1 docs/sub")
	g.release()
	r.await(evict.ID, "failed")
	r.explained(evict.ID, "ACLs or extended attributes of the content have changed")
	if _, err := os.Stat(r.nas.Path("content", "docs/sub/read-only")); err != nil {
		t.Error(err)
	}

	var undo struct{ ID string }
	r.Do("POST", "/jobs/"+refreshed.ID+"/restore", fields{}, 200, &undo)
	r.await(undo.ID, "completed")
	if got := r.attributes(r.vault); got != r.was || !strings.Contains(got, "user:4242:---") {
		t.Errorf("the undone refresh has left\n%s\nwant\n%s", got, r.was)
	}
}

func TestAPurgeDeletesNoLastAttributes(t *testing.T) {
	needs.WholeSuite(t)
	const strip = "setfacl -Rb docs && setfattr -x user.tag docs/private && setfattr -x user.note docs/sub && chmod u+w docs/sub/read-only && " +
		"setfattr -x user.raw docs/sub/read-only && setfattr -x user.empty docs/sub/read-only"
	for name, c := range map[string]struct{ before, atCopy, inTrash, held string }{
		"the copy has other rights":   {atCopy: "setfacl -m u:4343:r docs/denied && setfattr -n user.tag -v blue docs/private"},
		"the copy has lost its ACLs":  {atCopy: "setfacl -Rb docs", held: "has lost ACLs or extended attributes"},
		"the copy has lost a tag":     {atCopy: "setfattr -x user.note docs/sub", held: "has lost ACLs or extended attributes"},
		"the eviction knew of no tag": {before: strip, inTrash: "setfattr -n user.tag -v red .archive-control/trash/*/docs/plain", held: "never compared"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newXattrRig(t, func(r *xattrRig) { r.sh(r.nas, c.before) })
			r.run("docs", fields{"evict_after": true, "policies": retainedFor(3600)})
			evict := r.awaitEviction()
			r.sh(r.vault, c.atCopy)
			r.sh(r.nas, c.inTrash)
			r.endRetention()
			if c.held == "" {
				r.hurry(evict, "completed")
				return
			}
			r.hurry(evict, "manual")
			r.explained(evict, c.held)
			r.Do("POST", "/jobs/"+evict+"/restore", fields{}, 200, nil)
			r.await(evict, "cancelled")
			if got := r.attributes(r.nas); !strings.Contains(got, "user.tag=0x726564") {
				t.Errorf("the restore has brought back\n%s", got)
			}
		})
	}
}
