package e2e

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/config"
)

func (r teamRig) says(caller, body string) {
	r.t.Helper()
	r.want(201, caller, fmt.Sprintf(`POST /api/v1/rooms/$ops/messages {"body":%q,"request_id":%q}`, body, uuid.New()))
}

func TestMentionsGoToTheUsersChannel(t *testing.T) {
	t.Parallel()
	h := newHook(t)
	r := newTeamRig(t, configure(func(c *config.Config) {
		c.Room.NotifyPrivateAddresses, c.Server.PublicURL = true, "https://signalbox.example"
	}))
	setChannel := `PUT /api/v1/mention-channel {"kind":"webhook","settings":{"url":"` + h.URL + `"}}`
	const join = `POST /api/v1/rooms/$ops/people {"person_ids":["$ben"]}`
	await := func(where string) {
		t.Helper()
		r.Eventually(where, func() bool { return r.Count(`SELECT count(*) FROM notifications WHERE `+where) == 1 })
	}
	r.want(200, "ben", setChannel)
	r.responds(200, "ann", "GET /api/v1/mention-channel", `"channel":null`)
	r.says("ann", "@ben is not in the room")
	r.want(200, "ann", join)
	r.says("ben", "@everyone but the sender")
	r.says("ann", "@ben_bot is somebody else")
	r.counts(0, "notifications")

	h.become(503, nil)
	r.says("ann", "@ben the password is hunter2")
	r.counts(1, "notifications")
	await("state = 'pending' AND attempts > 0")
	r.Restart()
	h.become(200, nil)
	r.want(200, "ben", setChannel) // ends the backoff
	await("state = 'delivered'")
	got := h.accepted()[0]
	if got["subject"] != "ann mentioned you in ops" || got["url"] != "https://signalbox.example/console/rooms/"+r.ids["ops"]+"#5" ||
		strings.Contains(fmt.Sprint(got), "hunter2") {
		t.Errorf("got %v", got)
	}

	h.become(503, nil)
	r.says("ann", "@everyone again")
	await("state = 'pending' AND attempts > 0")
	r.want(204, "ann", "DELETE /api/v1/rooms/$ops/people/$ben")
	r.want(200, "ben", setChannel)
	await("state = 'dead' AND last_error = 'you are no longer in the room'")

	r.want(200, "ann", join)
	r.want(200, "local", `POST /api/v1/api-keys/$ben_key/narrow {"scopes":["public-rooms:read"]}`)
	r.says("ann", "@ben your key was narrowed")
	await("state = 'dead' AND last_error LIKE '%can no longer read%'")
	r.want(204, "local", "DELETE /api/v1/api-keys/$ben_key")
	r.says("ann", "@ben your key was stolen")
	await("state = 'dead' AND last_error LIKE '%no longer valid%'")
}

func TestAUsersChannelReachesNoPrivateAddress(t *testing.T) {
	t.Parallel()
	h, r := newHook(t), newTeamRig(t)
	at := h.Listener.Addr().(*net.TCPAddr)
	for kind, settings := range map[string]string{
		"webhook": fmt.Sprintf(`"url":"http://%s"`, at),
		"service": fmt.Sprintf(`"url":"ntfy://%s/topic?disabletlsverification=yes"`, at),
		"email":   fmt.Sprintf(`"host":"%s","port":%d,"from":"a@example.org","to":["b@example.org"]`, at.IP, at.Port),
	} {
		r.want(200, "ben", `PUT /api/v1/mention-channel {"kind":"`+kind+`","settings":{`+settings+`}}`)
		r.responds(200, "ben", "POST /api/v1/mention-channel/test", "has no public address")
	}
	r.want(422, "ann", `PUT /api/v1/mention-channel {"kind":"room","settings":{"room":"ops"}}`)
}
