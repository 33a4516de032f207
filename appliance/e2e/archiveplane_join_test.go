package e2e

import (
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
