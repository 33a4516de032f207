package console_test

import (
	"net/http"
	"strings"
	"testing"

	"signalbox/appliance/notify"
)

const threeFolders = `for d in letters photos taxes; do mkdir $d; for i in $(seq 14); do echo $d $i > $d/$i; done; done`

func encrypt(files string) string {
	return `for f in ` + files + `; do echo "secret $f" > $f.locked; rm $f; done; echo pay > README`
}

// review follows the alert, which speaks of the directory alone.
func (r *folderRig) review() seen {
	r.t.Helper()
	return r.get(r.until("/", "The backup of "+r.from.String()+" is on hold").leads("Review")).shows(r.from.String())
}

// restores presses the button, and nothing else.
func (r *folderRig) restores(review seen, want string) seen {
	r.t.Helper()
	done := r.until(r.post(review.leads("Restore my files")).path, "The backup to "+r.to.String()+" is safe").shows("The restore is completed")
	if got := r.contents(); got != want {
		r.t.Errorf("the directory has\n%s\nwant\n%s", got, want)
	}
	for _, p := range []seen{review, done} {
		p.lacks("olicy", "job", "batch", "route", "root", "daemon", r.from.DaemonName(), r.to.DaemonName())
	}
	r.until("/", "Nothing needs attention")
	return done
}

func TestOneButtonUndoesRansomwareAndNamesTheLaterWork(t *testing.T) {
	r := newFolderRig(t, threeFolders)
	good := r.contents()
	r.backsUp(encrypt("letters/* photos/*"))
	r.backsUp(`echo mine > taxes/new`)
	encrypted := r.contents()
	review := r.review().shows("28 of 42 files replaced or removed", "with its 42 files", "also your own work", "1 file has changed after", "taxes/new (added)")
	linked := notify.Page(notify.SystemTrouble, "default", map[string]string{"condition": "refresh_held", "policy_id": r.id})
	if linked != review.path || r.get("/folders").leads("Review") != review.path {
		t.Errorf("the notification leads to %s, and the alert to %s", linked, review.path)
	}
	viewer := signedIn(t, r.s, "viewer")
	viewer.get(review.path).shows("28 of 42").lacks("Restore my files", "Keep the change")
	viewer.post(review.leads("Restore my files")).is(http.StatusForbidden)

	done := r.restores(review, good)
	if kept := r.shell(`cd .archive-control/restores; find . -name '*.locked' -o -name README -o -name new | wc -l`); kept != "30" {
		t.Errorf("the trash has %s of the 30 files", kept)
	}
	r.get(review.leads("<bdi>taxes/new")).shows("deleted", "Restore…")
	r.get(review.path).shows("no longer waits")
	r.post(review.leads("Restore my files")).is(http.StatusConflict, "nothing was restored")
	r.post(done.leads("Undo…"))
	if r.until(done.path, "The restore is undone"); r.contents() != encrypted {
		t.Error("the undo has not brought the files back")
	}
}

func TestDamageFromBeforeTheHoldIsUndoneToo(t *testing.T) {
	r := newFolderRig(t, threeFolders)
	good := r.contents()
	r.backsUp(encrypt("letters/? letters/1[01]"))
	r.backsUp(encrypt("photos/? photos/1[01]"))
	r.backsUp(encrypt("taxes/*"))
	r.restores(r.review().shows("several steps").lacks("stays"), good)
}

func TestALargeChangeOfTheUserStaysWhenTheNextIsUndone(t *testing.T) {
	r := newFolderRig(t, threeFolders)
	r.backsUp(`rm -r letters`)
	r.backsUp(`echo mine > taxes/new`)
	good := r.contents()
	r.backsUp(encrypt("photos/*"))
	r.restores(r.get(r.review().leads("Undo from this step on")).shows("14 of 42 files replaced or removed stays", "with its 29 files"), good)
}

func TestAnEmptiedDirectoryComesBackOnceItsDiskIsThere(t *testing.T) {
	r := newFolderRig(t, threeFolders)
	good := r.contents()
	r.backsUp(`rm -r *`)
	review := r.review()
	r.attic.Stop()
	if away := r.get(review.path).shows("Connect the backup's disk").lacks("Restore my files"); strings.Contains(away.text(), r.to.DaemonName()) {
		t.Error(away.text())
	}
	r.attic.Start()
	r.restores(r.until(review.path, "Restore my files"), good)
}
