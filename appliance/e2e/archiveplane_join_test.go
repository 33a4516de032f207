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
