package e2e

import (
	"database/sql"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/notify"
	"signalbox/transport/api/shape"
)

const (
	twoFolders = `for d in letters taxes; do mkdir $d; for i in $(seq 12); do seq $i 99 | sed "s/^/$d/" > $d/$i.txt; done; done`
	ransomware = `for f in */*.txt; do head -c 500 /dev/urandom > $f.locked; rm $f; done; echo pay > README`
	isPinned   = "at_risk: many files were replaced or removed"
)

func TestCommitsAfterASmallerBranchOutliveTheDisk(t *testing.T) {
	r, s := backedUp(t, `git init -q app; cd app; echo a > a; git add .; git commit -qm first; git branch small
		for i in $(seq 80); do seq $i > f$i; done; git add .; git commit -qm large; git gc -q`)
	s.shell(t, `git -C app checkout -q small`)
	r.are(isPinned)
	for _, commit := range []string{"one", "two"} {
		s.shell(t, `cd app; echo `+commit+` >> a; git commit -qam `+commit)
		r.are(isPinned)
	}
	had, last := s.remember(t), r.now()
	s.shell(t, `rm -rf app`)
	r.are("at_risk: the directory is empty")
	r.restoreDirectory(shape.NewRestore{Path: s.path, AsOf: last})
	s.equals(t, ".", had)
	if log := s.shell(t, `git -C app fsck 2>/dev/null; git -C app log --format=%s`); log != "two\none\nfirst" {
		t.Errorf("git has the commits %q", log)
	}
}

func TestOrdinaryWorkStopsNoBackup(t *testing.T) {
	r, s := backedUp(t, twoFolders+`; for i in $(seq 60); do echo $i > letters/old$i; done
		mkdir -p mail/cur scans; for i in 1 2 3 4 5 6 7 8; do echo mail $i > mail/cur/$i:2,S; echo scan $i > scans/$i.jpg; done
		head -c 300000 /dev/urandom > vault.hc; git init -q --template= repo; git -C repo commit -q --allow-empty -m first`)
	for _, work := range []struct{ what, script string }{
		{"re-tagging scans", `for f in scans/*; do echo tagged >> $f; done`},
		{"deleting old mail", `rm mail/cur/*`},
		{"an edit that keeps size and time", `cp -p scans/1.jpg ../was; printf SCAN | dd of=scans/1.jpg conv=notrunc 2>&1; touch -r ../was scans/1.jpg`},
		{"writing into a container", `cp -p vault.hc ../was; head -c 9000 /dev/urandom | dd of=vault.hc conv=notrunc 2>&1; touch -r ../was vault.hc`},
		{"removing a repository", `rm -rf repo`},
		{"renaming most files", `mv letters post`},
		{"a file that becomes a folder", `rm vault.hc; mkdir vault.hc; echo a > vault.hc/a`},
	} {
		t.Log(work.what)
		had, before := s.remember(t), r.now()
		s.shell(t, work.script)
		r.are(verified)
		r.mirrors(s, "desk/docs")
		beside := *r.restoreDirectory(shape.NewRestore{Path: s.path, AsOf: before, Beside: true}).Beside
		s.equals(t, beside, had)
		s.shell(t, `rm -rf `+beside)
		r.are("")
		r.approveIfHeld()
	}
}

// approveIfHeld is for the removal of a restored directory, which is half of all files.
func (r *backupRig) approveIfHeld() {
	if r.onlyFolder().Restore != nil {
		r.approve("desk.docs")
	}
	r.are(verified)
}

func TestAnOpenDatabaseComesBackWithAllItsRows(t *testing.T) {
	r, s := backedUp(t, `echo a > a`)
	open := func(path string) *sql.DB {
		db, err := sql.Open("sqlite", path+"?_pragma=journal_mode(wal)&_pragma=wal_autocheckpoint(0)&_pragma=synchronous(off)")
		must(t, err)
		t.Cleanup(func() { db.Close() })
		return db
	}
	db := open(s.path + "/notes.db")
	_, err := db.Exec(`CREATE TABLE notes (n)`)
	must(t, err)
	for _, rows := range []int{39, 1222} {
		_, err = db.Exec(`WITH RECURSIVE s(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < ?) INSERT INTO notes SELECT n FROM s`, rows)
		must(t, err)
		r.are(verified)
	}
	beside := *r.restoreDirectory(shape.NewRestore{Path: s.path + "/notes.db", Beside: true}).Beside
	var n int
	if must(t, open(s.path+"/"+beside+"/notes.db").QueryRow(`SELECT count(*) FROM notes`).Scan(&n)); n != 1261 {
		t.Errorf("%d of 1261 rows came back", n)
	}
}

// asAdvised is the request for a command of versions restore.
func asAdvised(t *testing.T, command string, s *backupEnd) shape.NewRestore {
	words := strings.Fields(command)
	if len(words) != 9 || words[3] != "'desk:/docs'" || words[4] != "--as-of" || words[8] != "--delete" {
		t.Fatalf("the advice is %q", command)
	}
	return shape.NewRestore{Path: s.path, AsOf: shape.Timestamp(words[5]), Delete: true}
}

func TestTheAdviceAfterRansomwareEndsItAndKeepsTheLastWork(t *testing.T) {
	r, s, nas := withTwoDestinations(t, twoFolders)
	alerts := r.catchAll()
	s.shell(t, `echo 'the last good work' >> taxes/1.txt`)
	r.are(verified, verified)
	good := s.remember(t)
	s.shell(t, ransomware)
	r.are(isPinned, isPinned)
	encrypted := s.remember(t)
	for _, to := range []*backupEnd{nas, r.to} {
		to.equals(t, "desk/docs", good)
	}
	f := r.onlyFolder()
	if m := r.tells(alerts, "on hold"); !strings.Contains(m.text, "signalbox versions restore") {
		t.Errorf("the alert is %q", m.text)
	}
	if status, body := r.Admin("POST", "/archive/restores", shape.NewRestore{Path: s.path}); status != 409 || strings.Count(string(body), "--as-of") < 2 {
		t.Errorf("without a time: %d %s", status, body)
	}
	restore := r.restoreDirectory(asAdvised(t, *f.Restore, s))
	s.equals(t, ".", good)
	r.Eventually("both backups to be safe without a check", func() bool {
		var list []shape.Folder
		r.Do("GET", "/archive/folders", nil, 200, &list)
		return !slices.ContainsFunc(list, func(f shape.Folder) bool { return f.State != "safe" || f.Restore != nil || f.Next != nil })
	})
	r.tells(alerts, "Resolved")
	r.turnRestore(restore.ID, "undo", "undone")
	s.equals(t, ".", encrypted)
}

func TestARestoreApprovesOnlyTheStateThatItHasBroughtBack(t *testing.T) {
	r, s, nas := withTwoDestinations(t, twoFolders)
	alerts := r.catchAll()
	s.shell(t, `rm -r letters`)
	r.are(isPinned, isPinned)
	r.tells(alerts, "on hold")
	message := alerts.hooks["all"].accepted()[0]
	data := map[string]string{}
	for key, value := range message["data"].(map[string]any) {
		data[key] = fmt.Sprint(value)
	}
	if page := notify.Page(notify.Trigger(message["type"].(string)), "default", data); page != "/folders/"+data["policy_id"]+"/large-change" {
		t.Errorf("the alert leads to %s: %v", page, message)
	}
	good, mine := s.remember(t), r.now()
	s.shell(t, ransomware)
	r.are(isPinned, isPinned)
	r.restoreDirectory(shape.NewRestore{Path: s.path, AsOf: mine, Approve: true}) // leaves the intruder's files
	r.are(isPinned, isPinned)
	r.restoreDirectory(shape.NewRestore{Path: s.path, AsOf: mine, Approve: true, Delete: true})
	r.are(verified, verified)
	for _, to := range []*backupEnd{nas, r.to} {
		to.equals(t, "desk/docs", good)
	}
}

func TestOneApprovalReachesADiskThatWasAwayButCoversNoLaterDamage(t *testing.T) {
	r, s, nas := withTwoDestinations(t, twoFolders)
	r.to.Stop()
	s.shell(t, `rm -r letters`)
	r.are(isPinned, "")
	r.approve("desk.docs")
	r.are(verified, "")
	r.to.Start()
	r.are(verified, verified)
	r.mirrors(s, "desk/docs")

	s.shell(t, `mkdir new; for i in $(seq 40); do echo $i > new/$i.txt; done`)
	r.are(verified, verified)
	good := s.remember(t)
	r.to.Stop()
	s.shell(t, `rm new/1*.txt new/2*.txt`)
	r.are(isPinned, "")
	r.approve("desk.docs")
	r.are(verified, "")
	approved := s.remember(t)
	s.shell(t, ransomware)
	r.to.Start()
	r.are(isPinned, isPinned)
	r.are(isPinned, isPinned)
	nas.equals(t, "desk/docs", approved)
	r.to.equals(t, "desk/docs", good)
}

func TestARestoreBringsACLsAndExtendedAttributesBack(t *testing.T) {
	r, s := backedUp(t, `mkdir private; echo a > private/a; ln private/a twin; ln -s private/a link; truncate -s 50M holes`)
	s.shell(t, `chmod 600 twin; setfacl -m u:4242:rw twin; setfattr -n user.tag -v blue twin; setfacl -m d:u:4242:r private`)
	r.are(verified)
	had := s.remember(t)
	s.shell(t, `rm -r private twin link holes`)
	r.restoreDirectory(shape.NewRestore{Path: s.path})
	s.equals(t, ".", had)
	if blocks := s.shell(t, `stat -c %b holes`); blocks != "0" {
		t.Errorf("the holes take %s blocks", blocks)
	}
}

func TestASourceThatTakesNoWritesIsBackedUp(t *testing.T) {
	r, s := backedUp(t, `echo a > a`)
	s.beforeFiles(func(_ string, op beneath.Op, _ string) error {
		if op == beneath.OpCreate || op == beneath.OpMkdir || op == beneath.OpWrite || op == beneath.OpLink {
			return syscall.ENOSPC
		}
		return nil
	})
	s.Restart()
	s.shell(t, `echo b > b`)
	r.online(s.machine)
	r.are(verified)
	r.mirrors(s, "desk/docs")
}

func TestEditsInARestoredDirectoryAreBackedUp(t *testing.T) {
	r, s := backedUp(t, `echo first > cv.txt`)
	beside := *r.restoreDirectory(shape.NewRestore{Path: s.path, Beside: true}).Beside
	s.shell(t, `echo edited >> `+beside+`/cv.txt`)
	r.are(verified)
	r.mirrors(s, "desk/docs")
}

func TestADirectoryOfOnlyALinkIsNotSafe(t *testing.T) {
	r := newBackupRig(t)
	s := r.folder("desk", "/docs")
	s.shell(t, `mkdir ../elsewhere; echo a > ../elsewhere/a; ln -s ../elsewhere photos`)
	s.Start()
	r.add(s, true)
	r.are(`at_risk: the directory has no file of its own: "photos" is a symbolic link`)
	s.shell(t, `echo b > b`)
	r.are(verified + `; "photos" is a symbolic link, and what it leads to is not backed up`)
}

func TestLooseFilesAndListingsCostTheServerNoRows(t *testing.T) {
	r, s := backedUp(t, `for i in $(seq 200); do echo $i > $i.txt; done`)
	s.shell(t, `echo edited > 7.txt; rm 8.txt; mv 9.txt nine.txt`)
	r.are(verified)
	for _, table := range []string{"archive_jobs", "daemon_resources", "archive_batch_items"} {
		if n := r.Count(`SELECT count(*) FROM ` + table); n > 0 {
			t.Errorf("%s has %d rows", table, n)
		}
	}
	if n := r.Count(`SELECT count(*) FROM archive_snapshots`); n != 2 {
		t.Errorf("%d rows for 2 snapshots", n)
	}
	var writes atomic.Int64
	r.to.beforeFiles(func(root string, op beneath.Op, _ string) error {
		if root == s.dir.RootID() && slices.Contains([]beneath.Op{beneath.OpCreate, beneath.OpWrite, beneath.OpRename, beneath.OpUnlink, beneath.OpMkdir}, op) {
			writes.Add(1)
		}
		return nil
	})
	commands := r.Count(`SELECT count(*) FROM daemon_commands`)
	if got := r.versionsOf(s.path); !slices.Equal(got, []string{"7.txt 2", "8.txt 2 deleted"}) {
		t.Errorf("the versions are %q", got)
	}
	if writes.Load() > 0 || r.Count(`SELECT count(*) FROM daemon_commands`) != commands {
		t.Errorf("the listing has written %d times at the destination, or has stored commands", writes.Load())
	}
}

func TestACopyByRsyncIsKeptAndNotSentAgain(t *testing.T) {
	r := newBackupRig(t)
	s := r.folder("desk", "/docs")
	s.shell(t, twoFolders)
	copied := r.to.path + "/desk/docs"
	must(t, os.MkdirAll(copied, 0o755))
	s.shell(t, `rsync -a --exclude=/.archive-control ./ `+copied+`; echo 'only here' > `+copied+`/old.txt`)
	inode := r.to.shell(t, `stat -c %i desk/docs/taxes/3.txt`)
	s.Start()
	r.add(s, true)
	r.are(verified)
	r.mirrors(s, "desk/docs")
	if r.to.shell(t, `stat -c %i desk/docs/taxes/3.txt`) != inode {
		t.Error("an equal file was sent again")
	}
	r.restoreDirectory(shape.NewRestore{Path: s.path + "/old.txt"})
	s.shell(t, `grep -q 'only here' old.txt`)
}

func TestRansomwareDuringAHoldHasItsOwnAlertAndItsOwnTime(t *testing.T) {
	r, s := backedUp(t, `mkdir old new early; for i in $(seq 40); do echo old $i > old/$i; echo new $i > new/$i; done; for i in $(seq 12); do echo $i > early/$i; done`)
	alerts := r.catchAll()
	s.shell(t, `rm -r old`)
	r.are(isPinned)
	r.tells(alerts, "on hold")
	s.shell(t, `echo wedding > new/wedding`)
	r.are(isPinned)
	good := s.remember(t)
	const encrypt = `for f in %s; do head -c 300 /dev/urandom > $f.locked; rm $f; done`
	s.shell(t, fmt.Sprintf(encrypt, "early/*"))
	r.are(isPinned)
	s.shell(t, fmt.Sprintf(encrypt, "new/*"))
	r.are(isPinned)
	m := r.tells(alerts, "(large change 2)")
	after := regexp.MustCompile(`40 of 92 after \S+ 12 of 53 after (\S+), 41 of 53 after`).FindStringSubmatch(m.text)
	if after == nil || !strings.Contains(m.text, "--as-of TIME") {
		t.Fatalf("the alert is %q", m.text)
	}
	r.restoreDirectory(shape.NewRestore{Path: s.path, AsOf: shape.Timestamp(after[1]), Delete: true})
	s.equals(t, ".", good)
	r.are(isPinned)
	if f := r.onlyFolder(); strings.Count(f.Reason, " after ") != 3 {
		t.Errorf("the restore counts as damage: %s", f.Reason)
	}
	r.approve("desk.docs")
	r.are(verified)
	r.tells(alerts, "no longer on hold")
}

func TestNoAllClearSaysSafeDuringAHold(t *testing.T) {
	r, s := backedUp(t, `mkdir a; for i in $(seq 40); do echo $i > a/$i; done`)
	alerts := r.catchAll()
	r.changePolicy("desk.docs", func(rule *shape.PolicyRule) { rule.KeepFreeBytes = 1 << 50 })
	s.shell(t, `head -c 5M /dev/urandom > video`)
	r.are("at_risk: the destination has no space")
	r.tells(alerts, "desk:/docs")
	r.changePolicy("desk.docs", func(rule *shape.PolicyRule) { rule.KeepFreeBytes = 1 << 20 })
	r.are(verified)
	r.Eventually("the policy to be met", func() bool {
		return r.Count(`SELECT count(*) FROM archive_policy_shortfalls WHERE verdict = 'met'`) == 1
	})
	s.shell(t, `rm -r a`)
	r.are(isPinned)
	r.tells(alerts, "on hold")
	for range 20 {
		r.passes(10 * time.Second)
	}
	for _, m := range alerts.hooks["all"].incidentMessages() {
		if strings.Contains(m.subject, "safe again") {
			t.Errorf("during the hold came %q", m.subject)
		}
	}
	r.approve("desk.docs")
	r.tells(alerts, "safe again")
}

func TestAHoldNamesTheDamageThatCameBeforeIt(t *testing.T) {
	r, s := backedUp(t, `mkdir a b; for i in $(seq 12); do echo a $i > a/$i; done; for i in $(seq 40); do echo b $i > b/$i; done`)
	good := s.remember(t)
	s.shell(t, `for f in a/*; do head -c 300 /dev/urandom > $f; done`)
	r.are(verified)
	s.shell(t, `for f in b/*; do head -c 300 /dev/urandom > $f; done`)
	r.are(isPinned)
	f := r.onlyFolder()
	after := regexp.MustCompile(`12 of 52 after (\S+), 40 of 52 after`).FindStringSubmatch(f.Reason)
	if after == nil || !strings.Contains(*f.Restore, "--as-of TIME") {
		t.Fatalf("%+v", f)
	}
	r.restoreDirectory(shape.NewRestore{Path: s.path, AsOf: shape.Timestamp(after[1]), Delete: true})
	s.equals(t, ".", good)
	r.are(verified)
}

func TestTheDaemonsTokenStaysOutWhateverIsExcluded(t *testing.T) {
	r, _ := backedUp(t, `mkdir signalbox-daemon; echo secret > signalbox-daemon/token; echo a > a; echo b > b`)
	r.changePolicy("desk.docs", func(rule *shape.PolicyRule) { rule.Select.Exclude = []string{"b"} })
	r.are(verified)
	if found := r.to.shell(t, `find desk/docs -name token`); found != "" {
		t.Errorf("the destination has %s", found)
	}
}

func TestARestoreLeavesWhatIsNoLongerBackedUp(t *testing.T) {
	r, s := backedUp(t, `mkdir work app; echo old > work/a; echo old > app/.env; echo old > app/main`)
	first := r.now()
	r.changePolicy("desk.docs", func(rule *shape.PolicyRule) {
		rule.Select.Exclude, rule.Ignore = append(rule.Select.Exclude, "work"), &[]string{".env"}
	})
	s.shell(t, `echo new | tee work/a work/b app/.env app/main`)
	r.are(verified)
	has := func(want string) {
		t.Helper()
		if got := s.shell(t, `echo $(grep -r '' work app | sort)`); got != want {
			t.Errorf("the directory has %q, want %q", got, want)
		}
	}
	r.restoreDirectory(shape.NewRestore{Path: s.path, AsOf: first, Delete: true})
	has("app/.env:new app/main:old work/a:new work/b:new")
	r.restoreDirectory(shape.NewRestore{Path: s.path + "/work", Delete: true})
	has("app/.env:new app/main:old work/a:old work/b:new")
}

func TestFilesThatComeAndGoKeepNoRunGoing(t *testing.T) {
	r, s := backedUp(t, `echo a > a`)
	var scans atomic.Int64
	churn := func(n int64) {
		_ = os.Remove(fmt.Sprint(s.path, "/temp", n-1))
		_ = os.WriteFile(fmt.Sprint(s.path, "/temp", n), fmt.Append(nil, n), 0o600)
	}
	churn(0)
	s.onSend(func(_ *heldConn, e *pb.Envelope) bool {
		if e.GetBackupResponse().GetStateSha256() != "" {
			churn(scans.Add(1))
		}
		return true
	})
	r.Eventually("the end of a run", func() bool { return !r.onlyFolder().Running })
	if n := scans.Load(); n == 0 || n > 10 {
		t.Errorf("%d scans", n)
	}
}
