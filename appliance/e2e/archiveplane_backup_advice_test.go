package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/archive"
	"signalbox/appliance/daemonconfig"
	"signalbox/transport/api/shape"
)

func (r *backupRig) onlyFolder() shape.Folder {
	var list []shape.Folder
	r.Do("POST", "/archive/folders/check", nil, 200, &list)
	return list[0]
}

func TestADestinationThatMayBeAwayIsNoRisk(t *testing.T) {
	t.Parallel()
	for name, leave := range map[string]func(r *backupRig){
		"offline": func(r *backupRig) { r.goesOffline(r.to.machine) },
		"unplugged": func(r *backupRig) {
			r.to.Stop()
			must(r.t, os.Rename(r.to.path, r.to.path+".drawer"))
			must(r.t, os.Mkdir(r.to.path, 0o755))
			r.to.Start()
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newBackupRig(t)
			s := r.folder("desk", "/docs")
			s.fill("the first version")
			s.Start()
			r.add(s, true)
			r.changePolicy("desk.docs", func(rule *shape.PolicyRule) { rule.MaxAwaySeconds = 600 })
			r.Do("POST", "/archive/policies/desk.docs/enable", `{"revision":2}`, 200, nil)
			r.are(verified)
			r.idle()
			alerts := r.catchAll()
			leave(r)
			r.are(verified + "; the destination is away")
			s.Put("content", "new/a", []byte("written meanwhile"))
			r.are(`waiting: the destination is away, and has no current copy of "new"; connect it within`)
			r.passes(time.Minute)
			alerts.got("all")

			r.allClocksBy(10 * time.Minute)
			r.are("at_risk: the destination")
			r.tells(alerts, "has been away for")
		})
	}
}

func TestAHeldBackupSaysHowToUndoRansomware(t *testing.T) {
	r := newBackupRig(t)
	dir := archive.Directory{Machine: "desk", Path: filepath.Join(t.TempDir(), "docs")} // the command names it, so it is not made up
	s := r.serve(dir, dir.Path, func(path string) daemonconfig.Example {
		return daemonconfig.Example{Roots: []daemonconfig.Root{{ID: dir.RootID(), Kind: daemonconfig.Content, Path: path}}}
	})
	shell := func(script string) {
		c := exec.Command("sh", "-ec", script)
		c.Dir = s.path
		must(t, c.Run())
	}
	shell(`mkdir letters; for i in 1 2 3 4 5 6; do seq $i 900 > letters/$i; seq $i 800 > "a loose file with a name of some length $i"; done`)
	s.Start()
	r.add(s, true)
	r.are(verified)
	r.idle()
	r.awaitRecordOf(s.path, filepath.Join(r.to.path, "desk/docs"), "/archive/folders/check", nil)
	had, alerts := originalRoot(t, s.path), r.catchAll()
	r.passes(5 * time.Second)

	s.Stop()
	shell(`for f in letters/* a*; do head -c 4000 /dev/urandom > "$f.locked"; rm "$f"; done; mkdir ransom; echo pay > ransom/README`)
	s.Start()
	r.Eventually("the holds, and the copy of a new folder", func() bool {
		r.onlyFolder()
		_, err := os.Stat(filepath.Join(r.to.path, "desk/docs/ransom/README"))
		return err == nil && r.Count(`SELECT count(*) FROM archive_policy_shortfalls WHERE kind = 'held'`) == 7
	})
	r.idle()
	first, _, _ := strings.Cut(r.tells(alerts, "on hold").text, "\n")
	if t.Log(first); strings.Contains(first, "…") || !strings.Contains(first, "encrypted") {
		t.Errorf("the alert begins with %q", first)
	}

	f := r.onlyFolder()
	if f.Restore == nil || !strings.Contains(*f.Next, "policies approve") {
		t.Fatalf("%+v", f)
	}
	command := regexp.MustCompile(`^signalbox versions restore '?([^' ]+)'? --as-of (\S+) --delete$`).FindStringSubmatch(*f.Restore)
	r.restoreDirectory(shape.NewRestore{Path: command[1], AsOf: shape.Timestamp(command[2]), Delete: true})
	sameRoot(t, s.path, had)
}

func TestACorruptBackupNamesItsRepair(t *testing.T) {
	r := newBackupRig(t)
	s := r.folder("desk", "/docs")
	s.Put("content", "2025/a", []byte("sound"))
	s.Start()
	r.add(s, true)
	r.are(verified)
	r.idle()
	copied := filepath.Join(r.to.path, "desk/docs/2025/a")
	was, err := os.Stat(copied)
	must(t, err)
	must(t, os.WriteFile(copied, []byte("sOund"), 0o644))
	must(t, os.Chtimes(copied, time.Time{}, was.ModTime()))
	r.Do("POST", "/copies/scrub", fields{"daemon": r.to.ID.String()}, 202, nil)
	r.are(`at_risk: "2025": `)
	repair := regexp.MustCompile("`signalbox copies repair (tree:[0-9a-f]+)`")
	var command []string
	r.Eventually("the command", func() bool {
		command = repair.FindStringSubmatch(r.onlyFolder().Reason)
		return command != nil
	})
	var plan fields
	r.Do("POST", "/archive/policies/desk.docs/dry-run", nil, 200, &plan)
	if text := fmt.Sprint(plan); !strings.Contains(text, command[0]) {
		t.Errorf("the plan is %s", text)
	}
	var found shape.Page[shape.Content]
	if r.Do("GET", "/copies?text="+command[1], nil, 200, &found); len(found.Items) != 1 {
		t.Fatalf("%+v", found)
	}
	r.Do("POST", "/copies/"+found.Items[0].Key+"/mend", shape.RepairRequest{}, 202, nil)
}

func TestTheAdviceAfterRansomwareKeepsTheWorkJustBeforeIt(t *testing.T) {
	r := newBackupRig(t)
	s := r.folder("desk", "/docs")
	s.shell(t, `mkdir letters notes; for i in $(seq 40); do seq $i 300 > letters/$i; done; seq 300 > notes/a; seq 301 > notes/b`)
	s.Start()
	r.add(s, true)
	r.are(verified)
	r.idle()
	r.passes(5 * time.Second)
	s.shell(t, `rm letters/[1-5]; echo more | tee -a letters/1[0-4] notes/a; seq 500 > letters/new`)
	r.awaitFile(r.to.path + "/desk/docs/letters/new")
	r.are(verified)
	r.idle()
	want := originalRoot(t, s.path)
	r.passes(5 * time.Second)

	s.Stop()
	s.shell(t, `for f in letters/* notes/*; do head -c 2000 /dev/urandom > $f.locked; rm $f; done`)
	s.Start()
	r.awaitShortfalls("held", 2)
	r.idle()
	command := regexp.MustCompile(`--as-of (\S+) --delete$`).FindStringSubmatch(*r.onlyFolder().Restore)
	r.restoreDirectory(shape.NewRestore{Path: s.path, AsOf: shape.Timestamp(command[1]), Delete: true})
	sameRoot(t, s.path+"/letters", want+"/letters")
	sameRoot(t, s.path+"/notes", want+"/notes")
}
