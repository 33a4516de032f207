package e2e

import (
	"net/url"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/api/shape"
)

func TestASecretIsOffTheDiskWhenTheResponseComes(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	const secret = "hunter2-pasted"
	r := newRunnerRig(t)
	for method, body := range map[string]any{"PATCH": shape.MessagePatch{Body: "never mind"}, "DELETE": nil} {
		id := r.say("@bot use "+secret, "")
		r.say("a reply", id)
		var hits shape.Page[shape.MessageHit]
		r.api("GET", "/room-messages", url.Values{"q": {secret}}, nil, &hits)
		if len(hits.Items) != 1 || testkit.FilesWith(t, r.server.dir, secret) == nil {
			t.Fatalf("the secret was not stored: %+v", hits)
		}
		var done shape.RevisedMessage
		r.api(method, "/room-messages/"+id, nil, body, &done)
		r.server.kill(0)
		if left := testkit.FilesWith(t, r.server.dir, secret); left != nil || !done.Erased {
			t.Errorf("after %s the secret is in %v; erased: %t", method, left, done.Erased)
		}
		r.server.start()
		var stored shape.Item
		if r.api("GET", "/room-messages/"+id, nil, nil, &stored); stored.Body != done.Item.Body {
			t.Errorf("after %s and a restart: %q", method, stored.Body)
		}
	}
}
