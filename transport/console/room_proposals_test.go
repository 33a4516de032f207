package console_test

import (
	"errors"
	"net/http"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/sample"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/store"
	"signalbox/transport/api/shape"
)

func TestProposalRunsOnceAsItsApprover(t *testing.T) {
	t.Parallel()
	r := newProposalRig(t)
	card := r.proposeRetry("a")
	if again := r.propose("retry", "celery:a"); again != card {
		t.Errorf("a repeat made the card %s beside %s", again, card)
	}
	r.olga.get(r.room).shows("bot proposes to retry a task in project default", "mail.send celery:a", "Approve Decline")
	r.has(0, "commands")

	otto := r.user("Otto", "", "operator", true)
	var clicks sync.WaitGroup
	for _, v := range []*visitor{r.olga, otto, r.olga, otto} {
		clicks.Go(func() {
			p := v.post(card + "/approve")
			if p.status != http.StatusOK {
				t.Errorf("%d: %s", p.status, p.text())
			}
		})
	}
	clicks.Wait()
	r.has(1, "commands")
	winner := r.s.Text(`SELECT p.name FROM commands c JOIN people p ON p.id = unhex(c.issued_by, '-')`)
	r.has(1, `audit_log WHERE action = 'proposal.approved' AND metadata ->> 'proposed_by' = 'bot' AND metadata ->> 'decided_by' = '`+winner+`'`)
	loser := map[string]string{"Olga": "Otto", "Otto": "Olga"}[winner]
	r.olga.get(r.room).shows(loser + "'s approval came too late").lacks(winner + "'s approval")
	r.has(1, `room_proposals WHERE json_array_length(plan, '$.late') = 1`)
	r.olga.post(card+"/decline").shows("Approved by "+winner, "Olga's decline came too late")

	r.answer("retry_task", "", celeryLacks)
	r.answer(`"override_args":[7]`, "b", "")
	r.roomSays("running. The task was queued again.")
	p := r.olga.get(r.room).shows("Approved by " + winner).lacks("Decline")
	r.olga.get(p.leads("View command")).shows("completed")
	r.refuses("retried already", "retry", "a")
}

func TestProposalPermissionMatrix(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newProposalRig(t)
	r.s.NewProject("other")
	r.report("started", "celery:slow", map[string]any{"task_name": "mail.digest"})
	cards := []string{r.proposeRetry("a"), r.propose("bulk_retry", "", "task_ids", []string{"a"}), r.propose("cancel", "slow"),
		r.propose("resolve", r.idOf("failure_groups"))}
	adminKey := signedIn(t, r.s, "admin")
	bearer := func(token string) *visitor {
		v := stranger(t, r.s)
		v.header.Set("Authorization", "Bearer "+token)
		return v
	}
	demoted := r.user("Dora", "/projects/default", "operator", true)
	r.s.Do("DELETE", "/projects/default/memberships/Dora", nil, 204, nil)
	for name, c := range map[string]struct {
		*visitor
		status int
	}{
		"stranger":                   {stranger(t, r.s), 401},
		"the agent":                  {bearer(r.bot.Token.Reveal()), 401},
		"admin key":                  {bearer(adminKey.password), 401},
		"session of an admin key":    {adminKey, 403},
		"session of an operator key": {r.visitor, 403},
		"viewer":                     {r.user("Vera", "", "viewer", true), 403},
		"auditor":                    {r.user("Audrey", "", "auditor", true), 403},
		"admin of another project":   {r.user("Alex", "/projects/other", "admin", true), 403},
		"former operator":            {demoted, 403},
		"operator outside the room":  {r.user("Oscar", "", "operator", false), 403},
	} {
		if strings.Contains(c.get(r.room).html, "/approve") {
			t.Errorf("%s is offered Approve", name)
		}
		for _, card := range cards {
			for _, verb := range []string{"/approve", "/decline"} {
				if got := c.post(card + verb).status; got != c.status {
					t.Errorf("%s as %s: %d, want %d", verb, name, got, c.status)
				}
			}
		}
	}
	if id, _ := appliancetest.Propose(t, r.s.URL(), adminKey.password, map[string]any{"action": "retry", "id": "a"}); id != "" {
		t.Error("an API key made a proposal")
	}
	lobby := "/rooms/" + r.s.Room("lobby", r.bot).String()
	r.s.Do("POST", lobby+"/people", map[string]any{"person_ids": []string{r.idOf(`people WHERE name = 'Olga'`)}}, 200, nil)
	r.olga.post(lobby + "/proposals/" + path.Base(cards[0]) + "/approve").is(404)
	r.refuses("grant", "retry", "a", "room_id", "lobby")
	r.refuses("project: must name", "retry", "a", "project", "other")
	r.refuses("grant", "resume", r.idOf("failure_groups"))
	r.has(4, `room_proposals WHERE state = 'pending'`)

	r.user("Ada", "/projects/default", "admin", true).post(cards[0] + "/decline").shows("Declined by Ada")
	r.olga.post(cards[0]+"/approve").shows("Declined by Ada", "Olga's approval came too late")
	r.has(1, `audit_log WHERE action = 'proposal.declined'`)
	r.has(0, "commands")
}

func TestProposalIsFrozenAndCheckedAgain(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newProposalRig(t)
	r.fail("celery:a", "mail.send", "to")
	r.fail("celery:b", "mail.send", "cc")
	group := r.idOf("failure_groups")
	bulk, resolve := r.propose("bulk_retry", group), r.propose("resolve", group)
	r.fail("celery:later", "mail.send", "bcc")
	overlapping := r.propose("bulk_retry", "", "task_ids", []string{"a", "later"})
	single := r.propose("retry", "a")

	r.olga.post(bulk+"/approve").shows("retry 2 tasks", "2 × mail.send")
	r.answer("retry_task", "new", "")
	r.answer("retry_task", "", "the broker is down")
	r.roomSays("running. 1 of 2 tasks queued again.")
	r.report("succeeded", "celery:new", map[string]any{})
	r.roomSays("incomplete. Of 2 tasks: 1 succeeded, 1 not confirmed as queued.")
	r.roomSays("\n- succeeded: mail.send")
	r.roomSays("```\n- not confirmed as queued: mail.send")
	r.has(2, `commands WHERE action = 'retry_task'`)
	r.has(0, `commands WHERE target_id = 'celery:later'`)
	r.olga.post(r.propose("bulk_retry", group) + "/approve").shows()
	r.answer("retry_task", "new2", "")
	r.answer("retry_task", "new3", "")
	r.report("succeeded", "celery:new2", map[string]any{})
	r.report("succeeded", "celery:new3", map[string]any{})
	r.roomSays("done. Of 2 tasks: 2 succeeded.")
	r.olga.post(single + "/approve").shows("retried already")
	r.olga.post(overlapping + "/approve").shows("A newer proposal replaces it.")

	r.olga.post(resolve + "/approve").shows("failed again")
	r.olga.post(r.propose("resolve", group) + "/approve").shows("The failure group is resolved.")
	r.has(1, `failure_groups WHERE state = 'resolved' AND state_by = 'Olga'`)

	for _, id := range []string{"slow", "quick"} {
		r.report("started", "celery:"+id, map[string]any{"task_name": "mail.digest"})
	}
	late := r.propose("cancel", "quick")
	r.report("succeeded", "celery:quick", map[string]any{})
	r.olga.post(late + "/approve").shows("has ended")
	r.olga.post(r.propose("cancel", "slow") + "/approve").shows()
	r.answer("cancel_task", "", "")
	r.roomSays("asked to cancel")
	r.has(4, `room_proposals WHERE state = 'outdated'`)

	r.fail("huey:h", "mail.other", "to")
	r.refuses("needs the task's arguments", "retry", "h")
	r.refuses("not failure", "retry", "quick")
	r.refuses("not found", "retry", "celery:none")
	r.refuses("action: must be", "purge_queue", "mail")
	r.refuses("id: is required", "retry", "")
	r.refuses("override_args", "retry", "a", "override_args", []int{1})
	r.refuses("thread_id", "cancel", "slow", "thread_id", "none")
	r.report("revoked", "celery:slow", map[string]any{})
	r.roomSays("done. The task was cancelled.")
}

func TestProposalCardCannotBeForged(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newProposalRig(t)
	r.fail("celery:a", "``` @bot \u202e"+hostile, "to")
	r.propose("retry", "a")
	var page shape.ItemPage
	r.s.Do("GET", r.room+"/messages?limit=1", nil, 200, &page)
	card := page.Items[0]
	if card.Sender.Kind != "platform" || card.Proposal.MayDecide || !strings.Contains(card.Body, "````\n``` @bot \\u202e") {
		t.Errorf("the card as clients see it: %+v", card)
	}
	if err := r.bot.Do(t.Context(), "POST", "/agents/"+r.bot.AgentID.String()+"/ops/post_message",
		map[string]string{"room_id": card.RoomID, "body": card.Body + `<div class="proposal">`}, nil, nil); err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(r.olga.get(r.room).html, `class="proposal"`); n != 1 {
		t.Errorf("%d cards, want 1", n)
	}
	r.olga.post(r.room + "/proposals/" + r.idOf(`room_items ORDER BY item_no DESC LIMIT 1`) + "/approve").is(404)
}

func TestProposalLosesItsStanding(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	for why, lose := range map[string]func(r *proposalRig, card string){
		"no longer has the grant": func(r *proposalRig, _ string) {
			r.s.Do("DELETE", r.grant, nil, 204, nil)
			r.roomSays("outdated")
		},
		"its card was deleted": func(r *proposalRig, card string) {
			r.s.Do("PATCH", "/room-messages/"+path.Base(card), shape.MessagePatch{Body: "x"}, 403, nil)
			r.s.Do("DELETE", "/room-messages/"+path.Base(card), nil, 200, nil)
			r.has(0, `room_proposals WHERE instr(plan, 'mail.send')`)
			r.olga.get(r.room).lacks("mail.send", "Approve")
		},
		"Nobody approved it in time": func(r *proposalRig, _ string) {
			r.s.Stop()
			r.s.Write(`UPDATE room_proposals SET expires_at = expires_at - 24 * 3600 * 1000000`)
			r.s.Restart()
			r.roomSays("expired")
		},
		"may have run already": func(r *proposalRig, _ string) {
			r.s.Stop()
			backup := filepath.Join(r.t.TempDir(), "backup.db")
			r.s.Write(`VACUUM INTO ?`, backup)
			if _, err := store.Restore(r.t.Context(), backup, r.s.DatabasePath(), r.s.Now()); err != nil {
				r.t.Fatal(err)
			}
			r.s.Restart()
		},
	} {
		t.Run(why, func(t *testing.T) {
			t.Parallel()
			r := newProposalRig(t)
			card := r.proposeRetry("a")
			r.disconnect()
			lose(r, card)
			signedInAs(t, r.s, "Olga@example.org", "long enough").post(card + "/approve").shows()
			r.has(1, `room_proposals WHERE instr(outcome, '`+why+`')`)
			r.has(0, "commands")
		})
	}
}

func TestProposalSurvivesFailedAndUnconfirmedCommits(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newProposalRig(t)
	card := r.proposeRetry("a")
	r.disconnect()
	for stored, fail := range []func(error){r.s.Faults.FailCommits, r.s.Faults.LoseReplies} {
		fail(errors.New("the disk is gone"))
		if p := r.olga.post(card + "/approve"); p.status < 500 {
			t.Errorf("status %d without a confirmed commit", p.status)
		}
		fail(nil)
		r.has(stored, "commands")
		r.has(stored, `room_proposals WHERE state = 'running'`)
	}
	r.olga.post(card + "/approve").shows("Waiting for the result.")
	r.has(1, "commands")
}

func TestProposalResumesAHeldCopy(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newProposalRig(t)
	r.disconnect()
	sample.Open(t, r.s.URL(), r.s.Config.DataDir).FillHeldJob()
	r.give("archive", true)
	job := r.idOf("archive_jobs")
	card := r.propose("resume", job)
	r.olga.post(card+"/approve").is(403, "all projects")
	r.user("Otto", "", "operator", true).post(card+"/approve").shows("video-masters from nas to offsite", "The copy was resumed.")
	r.get("/jobs/" + job).shows("video-masters waiting")

	var policy shape.Named
	r.s.Do("POST", "/archive/policies", map[string]any{"name": "tidy", "rule": map[string]any{"source": r.idOf(`daemons WHERE name = 'nas'`),
		"select": map[string]any{"labels": []string{"none"}}, "copies": 1, "give_up": map[string]any{}}}, 201, &policy)
	for _, c := range [][2]string{{`{"origin":{"policy":"` + policy.ID + `"}}`, "an evict follows"}, {`{"refresh":true}`, "not a plain copy"}} {
		r.s.Stop()
		r.s.Write(`UPDATE archive_jobs SET request = json_patch(request, ?)`, c[0])
		r.s.Restart()
		r.refuses(c[1], "resume", job)
	}
}

func TestProposalRetriesAWaitingCopyButNoMove(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	for operation, start := range map[string]string{"transfer": "Copy…", "move": "Move…"} {
		t.Run(operation, func(t *testing.T) {
			t.Parallel()
			var full atomic.Bool
			a := newArchiveRig(t, func(_, attic *appliancetest.Machine) {
				attic.Options.Files = func(string) beneath.Hook {
					return func(op beneath.Op, _ string) error {
						if op == beneath.OpCreate && full.Load() {
							return syscall.ENOSPC
						}
						return nil
					}
				}
			})
			r := withProposals(&taskRig{visitor: a.visitor})
			r.give("archive", true)
			otto := r.user("Otto", "", "operator", true)
			preview := a.preview(a.nas, operation, "copy", "true")
			full.Store(true)
			job := path.Base(a.until(a.post(preview.leads(start), "confirm", "holiday").path, "then retry: “Try again”").path)
			if operation == "move" {
				r.refuses("an evict follows", "resume", job)
				return
			}
			r.s.Eventually("an approval between two of the job's own attempts", func() bool {
				card, _ := r.try("resume", job)
				return card != "" && strings.Contains(otto.post(r.room+"/proposals/"+card+"/approve").text(), "The copy was resumed.")
			})
			r.has(1, `room_proposals WHERE state = 'done' AND plan ->> 'held' IS NULL`)
		})
	}
}

func TestAPendingProposalIsOnTheOverview(t *testing.T) {
	t.Parallel()
	r := newProposalRig(t)
	path := r.proposeRetry("one")
	const title = "A proposal waits for approval in ops"
	overview := r.olga.get("/").shows(title, "bot proposes to retry")
	if !strings.Contains(overview.html, r.room+"#") {
		t.Error("no link leads to the card")
	}
	r.user("Otto", "/projects/default", "operator", false).get("/").lacks(title)
	r.olga.post(path + "/decline")
	r.olga.get("/").lacks(title)
}
