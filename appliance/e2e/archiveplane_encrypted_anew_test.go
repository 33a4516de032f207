package e2e

import (
	"os"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/archive"
	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/daemonhost"
	"signalbox/transport/api/shape"
)

const (
	fourTexts      = `for i in 1 2 3 4; do seq $i 300 > f$i.txt; done`
	fourInAFolder  = `mkdir work; cd work; ` + fourTexts
	encryptInPlace = `for f in $(find . -name 'f?.txt'); do head -c 3000 /dev/urandom > $f; done`
	encryptRenamed = `for f in $(find . -name 'f?.txt'); do head -c 3000 /dev/urandom > $f.locked; rm $f; done`
	onHold         = "at_risk: an unusual change"
)

// The ways in which the stopped destination r.to loses its copies.

func losesItsFolders(r *backupRig) { r.to.shell(r.t, `rm -r desk/docs/*`) }

func losesItsFiles(r *backupRig) { r.to.shell(r.t, `find desk/docs/* -type f -delete`) }

func isReformatted(r *backupRig) {
	must(r.t, os.Rename(r.to.path, r.to.path+".dead"))
	must(r.t, os.Mkdir(r.to.path, 0o755))
	_, err := daemonhost.Accept(r.to.Config, daemonconfig.DestinationID, true)
	must(r.t, err)
}

// changesWhile runs a script at the source while the destination is stopped and loses its copies. The source reports first.
func (r *backupRig) changesWhile(s *backupEnd, script string, loss func(*backupRig)) {
	r.aMomentPasses()
	s.Stop()
	r.goesOffline(r.to.machine)
	s.shell(r.t, script)
	loss(r)
	s.Start()
	r.online(s.machine)
	r.Eventually("the new state of the source", func() bool {
		r.passes(5 * time.Second)
		r.Do("POST", "/archive/folders/check", nil, 200, nil)
		return r.Count(`SELECT count(*) FROM archive_policy_content k WHERE NOT EXISTS (SELECT 1 FROM daemon_resources r JOIN daemons d USING (daemon_no)
			WHERE d.name = ? AND r.absent = 0 AND k.content = 'tree:' || r.tree)`, s.Name) == 0
	})
	r.to.Start()
	r.online(r.to.machine)
}

// isEmptiedBefore is changesWhile with a destination that reports first.
func (r *backupRig) isEmptiedBefore(s *backupEnd, script string) {
	r.aMomentPasses()
	r.goesOffline(s.machine)
	losesItsFolders(r)
	r.Eventually("the loss of the copies", func() bool {
		r.Do("POST", "/archive/folders/check", nil, 200, nil)
		return r.Count(`SELECT count(*) FROM daemon_resources r JOIN daemons d USING (daemon_no) WHERE d.name = ? AND r.absent = 0`, r.to.Name) == 0
	})
	s.shell(r.t, script)
	s.Start()
	r.online(s.machine)
}

// addsNewDisk backs the directory up to a further destination, which becomes r.to.
func (r *backupRig) addsNewDisk(s *backupEnd) {
	r.to = r.serve(archive.Directory{Machine: "desk", Path: "/new"}, "", func(path string) daemonconfig.Example {
		return daemonconfig.Example{Destination: path}
	})
	r.to.Options.Dialer = mounting{r.to.Options.Dialer}
	r.to.Start()
	r.add(s, true)
}

// newestBackup lets time pass until the last backup of the list is safe, or holds something and has nothing else to do.
func (r *backupRig) newestBackup(policy string) (state string) {
	r.t.Helper()
	r.Eventually("the verdict", func() bool {
		var list []shape.Folder
		r.passes(10 * time.Second)
		r.Do("POST", "/archive/folders/check", nil, 200, &list)
		f := list[len(list)-1]
		if now := f.State + ": " + f.Reason; now != state {
			state = now
			r.t.Log(state)
		}
		var plan shape.PolicyPlan
		r.Do("POST", "/archive/policies/"+policy+"/dry-run", nil, 200, &plan)
		for _, item := range plan.Items {
			if item.Verdict == "due" || item.Verdict == "waiting" {
				return false
			}
		}
		return f.State == "safe" || strings.HasPrefix(state, onHold)
	})
	return state
}

func TestEncryptedFilesAreNotSafeOnADiskThatHasLostTheirCopy(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		fill, attack string
		loss         func(*backupRig)
	}{
		"a folder":                       {fourInAFolder, encryptInPlace, losesItsFolders},
		"a folder on a reformatted disk": {fourInAFolder, encryptInPlace, isReformatted},
		"a folder whose copy is empty":   {fourInAFolder, encryptInPlace, losesItsFiles},
		"renamed in a folder":            {fourInAFolder, encryptRenamed, losesItsFolders},
		"renamed, and the copy is empty": {fourInAFolder, encryptRenamed, losesItsFiles},
	} {
		t.Run(name, func(t *testing.T) {
			r, s := backedUp(t, c.fill)
			alerts := r.catchAll()
			r.changesWhile(s, c.attack, c.loss)
			state := r.newestBackup("desk.docs")
			r.passes(6 * time.Minute)
			for _, m := range alerts.hooks["all"].incidentMessages() {
				if m.kind == "resolved" && !strings.Contains(m.subject, "online again") {
					t.Errorf("an all-clear: %s", m.text)
				}
			}
			if !strings.HasPrefix(state, onHold) || !strings.Contains(state, "may have been encrypted") {
				t.Fatal(state)
			}
			r.tells(alerts, "on hold")
			r.are(onHold)
			r.approveAll("desk.docs")
			r.are(verified)
			r.mirrors(s, "desk/docs")
		})
	}
	for name, fill := range map[string]string{"a folder": fourInAFolder, "loose files": fourTexts} {
		t.Run(name+" after the loss was noticed", func(t *testing.T) {
			r, s := backedUp(t, fill)
			r.isEmptiedBefore(s, encryptInPlace)
			r.Eventually("the hold", func() bool {
				r.passes(5 * time.Second)
				r.Do("POST", "/archive/folders/check", nil, 200, nil)
				return r.Count(`SELECT count(*) FROM archive_held_refreshes`) > 0
			})
			if name == "a folder" {
				r.are(onHold)
				r.approveAll("desk.docs")
				r.are(verified)
			}
		})
	}
}

func TestEncryptedFilesAreNotSafeWhileTheGoodDiskIsUnplugged(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		fill, attack string
		isNew        bool
	}{
		"a folder on an emptied disk":       {fourInAFolder, encryptInPlace, false},
		"a folder on a new disk":            {fourInAFolder, encryptInPlace, true},
		"renamed in a folder on a new disk": {fourInAFolder, encryptRenamed, true},
		"loose files on a new disk":         {fourTexts, encryptInPlace, true},
		"renamed loose files on a new disk": {fourTexts, encryptRenamed, true},
	} {
		t.Run(name, func(t *testing.T) {
			var (
				r       *backupRig
				s, good *backupEnd
			)
			if c.isNew {
				r, s = backedUp(t, c.fill)
				good = r.to
			} else {
				r, s, good = withTwoDestinations(t, c.fill)
			}
			want := originalRoot(t, s.path)
			before := r.aMomentPasses()
			r.goesOffline(good.machine)
			if c.isNew {
				s.Stop()
				s.shell(t, c.attack)
				s.Start()
				r.addsNewDisk(s)
			} else {
				r.isEmptiedBefore(s, c.attack)
			}
			if state := r.newestBackup("desk.docs-2"); !strings.HasPrefix(state, onHold) {
				t.Fatalf("without the good disk: %s", state)
			}

			r.passes(5 * time.Second)
			good.Start()
			r.online(good.machine)
			r.are(onHold, "")
			r.passes(3 * time.Minute)
			good.shell(t, `cd desk/docs; [ -d work ] && cd work; for i in 1 2 3 4; do seq $i 300 | cmp - f$i.txt; done`)
			r.are(onHold, onHold)
			r.idle()
			r.restoreDirectory(shape.NewRestore{Path: s.path, AsOf: before, Delete: true})
			sameRoot(t, s.path, want)
			if state := r.newestBackup("desk.docs-2"); !strings.HasPrefix(state, verified) {
				t.Errorf("after the restore: %s", state)
			}
		})
	}
}

func TestOrdinaryFilesGetANewCopyWithoutApproval(t *testing.T) {
	t.Parallel()
	const (
		vaults = `mkdir -p vault; for i in 1 2 3 4; do head -c 3000 /dev/urandom > vault/v$i.txt; done; head -c 3000 /dev/urandom > v.gpg`
		fill   = vaults + `; seq 300 > f1.txt; ` + fourInAFolder
		edit   = `for f in $(find . -name 'f?.txt'); do seq 500 900 >> $f; done`
	)
	for name, script := range map[string]string{
		"unchanged":                        `true`,
		"all edited, also encrypted files": edit + `; ` + vaults,
		"two that their owner encrypts":    `head -c 3000 /dev/urandom > f1.txt; cd work; head -c 3000 /dev/urandom > f1.txt.gpg; rm f1.txt`,
	} {
		t.Run(name, func(t *testing.T) {
			r, s := backedUp(t, fill)
			r.changesWhile(s, script, isReformatted)
			if state := r.newestBackup("desk.docs"); !strings.HasPrefix(state, verified) {
				t.Fatal(state)
			}
			r.mirrors(s, "desk/docs")
		})
	}
	t.Run("encrypted and approved while another disk was unplugged", func(t *testing.T) {
		r, s, away := withTwoDestinations(t, fourInAFolder)
		r.goesOffline(away.machine)
		s.encrypt(t, "work/*")
		r.are("", onHold)
		r.approveAll("desk.docs-2")
		r.are("", verified)
		r.changesWhile(s, `seq 99 > work/new.txt`, isReformatted)
		if state := r.newestBackup("desk.docs-2"); !strings.HasPrefix(state, verified) {
			t.Fatal(state)
		}
	})
}
