package e2e

import (
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/transport/api/shape"
)

// The directory was edited before the server learned that its disk is empty, so no daemon has the state that was last backed up.
func TestABackupIsSafeAgainAfterAnEditAndAReplacedDisk(t *testing.T) {
	t.Parallel()
	const edit = `for f in $(find . -name 'f?.txt'); do seq 500 900 >> $f; done`
	for name, c := range map[string]struct {
		fill string
		loss func(*backupRig)
	}{
		"an emptied disk":         {fourInAFolder, losesItsFolders},
		"a reformatted disk":      {fourInAFolder, isReformatted},
		"a copy without files":    {fourInAFolder, losesItsFiles},
		"loose files":             {fourTexts, losesItsFolders},
		"loose files, after mkfs": {fourTexts, isReformatted},
	} {
		for order, happens := range map[string]func(*backupRig, *backupEnd){
			"source first":      func(r *backupRig, s *backupEnd) { r.changesWhile(s, edit, c.loss) },
			"destination first": func(r *backupRig, s *backupEnd) { r.losesCopiesBefore(s, edit, c.loss) },
		} {
			t.Run(name+", "+order, func(t *testing.T) {
				r, s := backedUp(t, c.fill)
				alerts := r.catchAll()
				happens(r, s)
				if state := r.newestBackup("desk.docs"); !strings.HasPrefix(state, verified) {
					t.Fatal(state)
				}
				r.mirrors(s, "desk/docs")
				r.passes(6 * time.Minute)
				r.are(verified)
				for _, m := range alerts.hooks["all"].incidentMessages() {
					if strings.Contains(m.subject, " lost") && !strings.Contains(m.subject, "earlier version") {
						t.Errorf("the folder is not lost: %s", m.text)
					}
				}
				for _, c := range statusOf(r.Server).Attention {
					if c.Condition == "content_lost" && !strings.Contains(*c.Detail, "Only earlier versions") {
						t.Errorf("the status says %s", *c.Detail)
					}
				}
			})
		}
	}
}

func TestALostFolderStaysLostWhenItsNameIsUsedAgain(t *testing.T) {
	r, s := backedUp(t, fourInAFolder+`; seq 9 > ../other.txt`)
	r.losesCopiesBefore(s, `rm -r work`, losesItsFolders)
	r.are("lost")
	s.shell(t, `mkdir work; seq 5 > work/new.txt`)
	r.Eventually("the copy of the new folder", func() bool {
		r.passes(5 * time.Second)
		r.Do("POST", "/archive/folders/check", nil, 200, nil)
		return r.Count(`SELECT count(*) FROM daemon_resources WHERE name = 'work' AND absent = 0`) == 2
	})
	r.are("lost: neither the directory nor its backup has")
	isLoss := func(c shape.Concern) bool {
		return c.Condition == "content_lost" && !strings.Contains(*c.Detail, "earlier version")
	}
	if listed := statusOf(r.Server).Attention; !slices.ContainsFunc(listed, isLoss) {
		t.Errorf("the status lists %+v", listed)
	}
}

// losesCopiesBefore is changesWhile with a destination that reports first.
func (r *backupRig) losesCopiesBefore(s *backupEnd, script string, loss func(*backupRig)) {
	r.aMomentPasses()
	r.goesOffline(s.machine)
	r.goesOffline(r.to.machine)
	loss(r)
	r.to.Start()
	r.online(r.to.machine)
	r.Eventually("the loss of the copies", func() bool {
		r.Do("POST", "/archive/folders/check", nil, 200, nil)
		return r.Count(`SELECT count(*) FROM archive_absences a JOIN daemons d USING (daemon_no) WHERE d.name = ?`, r.to.Name) > 0
	})
	s.shell(r.t, script)
	s.Start()
	r.online(s.machine)
}
