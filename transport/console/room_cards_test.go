package console_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/config"
	"signalbox/transport/api/shape"
)

// phoneRig is a proposalRig in which Olga has her own channel.
type phoneRig struct {
	*proposalRig
	clock *appliancetest.Jump
	hook  string
}

func newPhoneRig(t *testing.T) *phoneRig {
	hook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(hook.Close)
	r := &phoneRig{clock: appliancetest.NewJump(0), hook: hook.URL}
	r.proposalRig = withProposals(newTaskRig(t, appliancetest.WithClock(r.clock),
		appliancetest.WithConfig(func(c *config.Config) { c.Room.NotifyPrivateAddresses = true })))
	r.subscribe(r.olga)
	return r
}

func (r *phoneRig) subscribe(v *visitor) {
	v.post("/mentions/channel?kind=webhook", "settings.url", r.hook).shows()
}

// delivered waits out the grace for reading, and compares all that was ever sent.
func (r *phoneRig) delivered(subjects ...string) {
	r.t.Helper()
	r.clock.By(16 * time.Second)
	r.s.Eventually("the outbox is empty", func() bool { return r.s.Count(`SELECT count(*) FROM notifications WHERE state = 'pending'`) == 0 })
	got := r.s.Text(`SELECT coalesce(group_concat(subject, '|' ORDER BY notification_no), '') FROM notifications WHERE state = 'delivered'`)
	if got != strings.Join(subjects, "|") {
		r.t.Fatalf("delivered %q, want %q", got, subjects)
	}
}

func (r *phoneRig) botSays(room, thread string) {
	r.t.Helper()
	r.bot.Endpoint = r.s.URL() // a restart changes the port
	args := map[string]string{"room_id": path.Base(room), "body": "private words"}
	if thread != "" {
		args["thread_id"] = thread
	}
	if err := r.bot.Do(r.t.Context(), "POST", "/agents/"+r.bot.AgentID.String()+"/ops/post_message", args, nil, nil); err != nil {
		r.t.Fatal(err)
	}
}

func TestCardFollowsItsTaskInPlace(t *testing.T) {
	t.Parallel()
	r := newPhoneRig(t)
	r.subscribe(r.user("Vera", "", "viewer", true))
	r.report("received", "celery:a", map[string]any{"task_name": "mail.send", "args": []any{7, "https://bob:hunter2@intranet/"},
		"kwargs": map[string]string{"to": "ann", "password": "hunter2"}})
	r.raise("celery:a", "mail.send")
	card := r.propose("retry", "a")
	r.olga.get(r.room).shows("args: [7,", `"to":"ann"`, "error: Refused: no mail.send").lacks("hunter2")
	const asked = "Approval needed in ops: bot proposes to retry a task in project default"
	r.delivered(asked)
	var before, after shape.ItemPage
	r.s.Do("GET", r.room+"/messages", nil, 200, &before)

	r.olga.post(card + "/approve").shows()
	r.answer("retry_task", "b", "")
	r.roomSays("The task was queued again. Waiting for the result.")
	r.raise("celery:b", "luck")
	r.delivered(asked, "Result of your approval in ops: The task failed again.")

	r.s.Do("GET", fmt.Sprintf("%s/messages?after=%d&revised_after=0", r.room, before.Head), nil, 200, &after)
	if len(after.Threads) != 0 || len(after.Revised) != 1 || after.Revised[0].Proposal.State != "failed" {
		t.Fatalf("want one revision and no replies: %+v", after)
	}
	for _, want := range []string{"State: failed.", "Approved by Olga. The task failed again.", "error of the retry: Refused: no luck",
		fmt.Sprintf("(/console%s#%d)", r.room, before.Head)} {
		if !strings.Contains(after.Revised[0].Body, want) {
			t.Errorf("no %q in %s", want, after.Revised[0].Body)
		}
	}
	r.olga.get(r.room + "?thread=" + path.Base(card)).shows("The task failed again.").lacks("bot's proposal")
	r.has(3, `room_events_unrolled JOIN room_items USING (item_no) WHERE request_id GLOB 'card:*'`)
	r.has(0, `room_items WHERE instr(body, 'hunter2')`)
}

func TestCardEndsWithoutAClick(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newPhoneRig(t)
	r.proposeRetry("void")
	r.olga.post(r.propose("bulk_retry", "", "task_ids", []string{"void"}) + "/approve").shows()
	r.answer("retry_task", "silent", "")
	r.roomSays("State: outdated.")
	r.olga.get(r.room).shows("It can no longer be approved", "retried already").lacks("Decline")

	r.s.Do("POST", "/people", map[string]string{"name": "Ada", "email": "Ada@example.org", "password": "long enough", "role": "admin"}, 201, nil)
	if err := r.s.Try("POST", "/memberships", map[string]string{"person": "Ada", "role": "admin"}, nil); err != nil {
		t.Fatal(err)
	}
	admin := signedInAs(t, r.s, "Ada@example.org", "long enough")
	r.subscribe(admin)
	admin.post(r.proposeRetry("a") + "/approve").shows()
	r.answer("retry_task", "b", "")
	r.s.Do("DELETE", r.grant, nil, 204, nil)
	r.raise("celery:b", "longer granted")
	r.delivered("Result of your approval in ops: The task failed again.")
	r.has(0, `room_items WHERE instr(body, 'longer granted')`)

	r.disconnect()
	r.s.Stop()
	r.s.Write(`UPDATE commands SET completed_at = completed_at - 24 * 3600 * 1000000`)
	r.s.Restart()
	r.roomSays("no end within 24 hours, so the result is unknown")
}

func TestUnreadMessagesReachTheUsersChannel(t *testing.T) {
	t.Parallel()
	r := newPhoneRig(t)
	r.subscribe(r.user("Vera", "", "viewer", true))
	r.proposeRetry("read")
	r.disconnect()
	r.olga.post(r.room+"/say", "body", "@bot why?").shows()
	thread := uuid.MustParse(r.idOf(`room_items WHERE body = '@bot why?'`)).String()
	r.botSays(r.room, thread)
	r.olga.post(r.room+"/read", "position", "999", "thread_id", thread).shows()
	r.olga.post(r.room+"/read", "position", "999", "folded", "true").shows()
	r.olga.post(r.room+"/say", "body", "!help").shows()
	r.botSays(r.room, "")
	r.delivered()

	const replied = "bot replied to you in ops"
	for range 3 {
		r.botSays(r.room, thread)
	}
	r.olga.post(r.room+"/read", "position", "999", "folded", "true").shows() // the thread stays unread
	r.s.Restart()
	r.delivered(replied)

	r.olga = signedInAs(t, r.s, "Olga@example.org", "long enough")
	r.olga.post(r.room+"/say", "body", "@bot and now?").shows()
	r.botSays(r.room, "")
	r.delivered(replied, replied)

	r.s.Stop()
	r.s.Write(`UPDATE rooms SET channel_type = 'direct'`)
	r.s.Write(`DELETE FROM room_people WHERE person_no IN (SELECT person_no FROM people WHERE name = 'Vera')`)
	r.s.Restart()
	r.botSays(r.room, "")
	r.delivered(replied, replied, "bot sent you a direct message")
	r.has(0, `notifications WHERE instr(body, 'private words')`)
}
