package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/api/shape"
)

func TestADeadJoinLinkStaysDead(t *testing.T) {
	t.Parallel()
	r := newAccessRig(t, appliancetest.Start(t))
	r.person("ann", "admin")
	r.try("local", `POST /api/v1/memberships {"person":"$ann","role":"admin"}`)
	var inv shape.DaemonInvitation
	redeem := func(when string, want int) {
		t.Helper()
		_, code, _ := strings.Cut(inv.Link, "code=")
		line := `POST /daemon/v2/join {"name":"nas","client_id":"` + absentID + `","code":"` + code + `"}`
		if status, body := r.try("stranger", line); status != want {
			t.Errorf("%s: %d %s, want %d", when, status, body, want)
		}
	}
	r.Do("POST", "/daemon-invitations", nil, http.StatusCreated, &inv)
	file := backUpServer(t, r.Server)
	redeem("before the restore", http.StatusOK)
	restoreServer(t, r.Server, file)
	redeem("after the restore", http.StatusGone)

	r.Do("POST", "/daemon-invitations", nil, http.StatusCreated, &inv)
	r.Stop()
	id := uuid.MustParse(inv.ID)
	r.Write(`UPDATE daemon_invitations SET made_by = ? WHERE id = ?`, r.ids["ann"], id[:])
	r.Restart()
	redeem("of a user", http.StatusOK)
	r.Do("POST", r.fill("/people/$ann/disable"), nil, http.StatusOK, nil)
	r.Do("POST", r.fill("/people/$ann/enable"), nil, http.StatusOK, nil)
	redeem("of a user who was disabled meanwhile", http.StatusGone)
}

func TestADaemonVouchesOnlyForWhatWasInvitedOnItsMachine(t *testing.T) {
	t.Parallel()
	r := newAccessRig(t, appliancetest.Start(t))
	first, forgotten := r.NewMachine("desk.docs"), r.NewMachine("desk.old")
	first.Start()
	forgotten.Start()
	var ours, old shape.Daemon
	var token shape.DaemonToken
	r.Do("GET", "/daemons/"+first.ID.String(), nil, http.StatusOK, &ours)
	r.Do("GET", "/daemons/"+forgotten.ID.String(), nil, http.StatusOK, &old)
	r.Do("DELETE", "/daemons/"+old.ID, nil, http.StatusNoContent, nil)
	r.Do("POST", "/daemon-token", nil, http.StatusOK, &token)
	for _, name := range []string{"desk.music", "nas.backup"} {
		r.Do("POST", "/daemon-invitations", shape.NewDaemonInvitation{Name: name}, http.StatusCreated, nil)
	}
	for _, c := range []struct {
		why, name, token, id, epoch string
		want                        int
	}{
		{"no token", "desk.music", "", ours.ID, ours.StateEpoch, http.StatusGone},
		{"another database", "desk.music", token.Token, ours.ID, old.StateEpoch, http.StatusGone},
		{"a forgotten voucher", "desk.music", token.Token, old.ID, old.StateEpoch, http.StatusGone},
		{"another machine", "nas.backup", token.Token, ours.ID, ours.StateEpoch, http.StatusGone},
		{"no invitation", "desk.mail", token.Token, ours.ID, ours.StateEpoch, http.StatusGone},
		{"invited", "desk.music", token.Token, ours.ID, ours.StateEpoch, http.StatusOK},
		{"used up", "desk.music", token.Token, ours.ID, ours.StateEpoch, http.StatusGone},
	} {
		line := fmt.Sprintf(`POST /daemon/v2/join {"name":%q,"client_id":%q,"token":%q,"voucher":{"client_id":%q,"state_epoch":%q}}`,
			c.name, uuid.New(), c.token, c.id, c.epoch)
		if status, _ := r.try("stranger", line); status != c.want {
			t.Errorf("%s: %d, want %d", c.why, status, c.want)
		}
	}
}

func TestARemovedDaemonStaysOut(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	early, peer, late := s.NewMachine("early"), s.NewMachine("peer"), s.NewMachine("late")
	early.Start()
	peer.Start()
	file := backUpServer(t, s)
	late.Start()
	refused := func(m *appliancetest.Machine, why string) {
		t.Helper()
		m.Config.Control = "ws" + strings.TrimPrefix(s.URL(), "http") + "/daemon/v2"
		m.Launch()
		s.Eventually("the refusal of "+m.Config.ClientID, func() bool {
			_, status := s.Admin("GET", "/status", nil)
			return strings.Contains(string(status), why) && strings.Contains(string(status), "daemons admit "+m.Config.ClientID)
		})
		m.Stop()
	}
	for _, m := range []*appliancetest.Machine{early, late} {
		s.Do("DELETE", "/daemons/"+m.ID.String(), nil, http.StatusNoContent, nil)
		m.Stop()
	}
	peer.Stop()
	s.Stop()
	restoreCarrying(t, s, file)
	s.Restart()
	refused(early, "was removed from this server")
	refused(late, "was removed from this server")

	for _, id := range []string{uuid.NewString(), peer.ID.String()} { // it poses as its peer, by name and then by id
		impostor := s.NewMachine("peer")
		impostor.Config.ClientID = id
		refused(impostor, "a removed daemon knows the token")
	}
	if n := s.Count(`SELECT count(*) FROM daemons WHERE forgotten_at IS NULL`); n != 1 {
		t.Errorf("%d daemons are listed", n)
	}
	peer.Config.Control = early.Config.Control
	peer.Start()
	s.Do("POST", "/daemons/"+early.ID.String()+"/admit", nil, http.StatusNoContent, nil)
	early.Start()
}
