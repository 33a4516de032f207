package e2e

import (
	"strings"
	"testing"

	"signalbox/transport/api/shape"
)

const twoFolders = `for d in letters taxes; do mkdir $d; for i in 1 2 3 4 5 6; do seq $i 99 | sed "s/^/$d/" > $d/$i.txt; done; done`

// encrypt lets no listing see half of an attack.
func (s *backupEnd) encrypt(t *testing.T, files string) {
	s.Stop()
	s.shell(t, `for f in `+files+`; do head -c 2000 /dev/urandom > $f; done`)
	s.Start()
}

func TestABackupThatIsOnHoldGetsNoAllClear(t *testing.T) {
	r, s := backedUp(t, twoFolders)
	alerts := r.catchAll()
	r.changePolicy("desk.docs", func(rule *shape.PolicyRule) { rule.KeepFreeBytes = 1 << 50 })
	r.Do("POST", "/archive/policies/desk.docs/enable", `{"revision":2}`, 200, nil)
	s.Put("content", "new/a", []byte("a"))
	r.awaitShortfalls("space", 1)
	r.tells(alerts, "has no space")

	s.encrypt(t, "taxes/*")
	r.changePolicy("desk.docs", func(rule *shape.PolicyRule) { rule.KeepFreeBytes = 0 })
	r.Do("POST", "/archive/policies/desk.docs/enable", `{"revision":3}`, 200, nil)
	r.awaitShortfalls("held", 1)
	if m := r.tells(alerts, "new is backed up"); m.kind != "closed" || !strings.Contains(m.subject, "on hold") {
		t.Errorf("%s: %s", m.kind, m.subject)
	}
}

func TestAHoldThatLosesItsSubjectDoesNotReadAsARecovery(t *testing.T) {
	r, s := backedUp(t, twoFolders)
	alerts := r.catchAll()
	s.encrypt(t, "taxes/*")
	r.awaitShortfalls("held", 1)
	r.tells(alerts, "is on hold")
	r.changePolicy("desk.docs", func(rule *shape.PolicyRule) { rule.Select.Exclude = append(rule.Select.Exclude, "desk.docs/taxes") })
	r.Do("POST", "/archive/policies/desk.docs/enable", `{"revision":2}`, 200, nil)
	if m := r.tells(alerts, "Closed: "); !strings.Contains(m.subject, "taxes is no longer backed up") || !strings.Contains(m.text, "This is no all-clear") {
		t.Errorf("%s\n%s", m.subject, m.text)
	}
}
